package pebbledb

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// The first byte of a stored key is its family; 0 is the engine's own.
const ownSpace = 0x00

// seqKey is written by every batch and holds its sequence number.
var seqKey = []byte{ownSpace, 1}

func appendKey(buf []byte, cf engine.CF, key []byte) []byte {
	return append(append(buf, byte(cf)), key...)
}

// Write implements engine.Engine.
func (e *Engine) Write(b *engine.Batch) (uint64, error) {
	if err := limits.Check(b); err != nil {
		if refused := e.refusal(); refused != nil {
			return 0, refused
		}
		return 0, err
	}
	if err := e.awaitLevel0(); err != nil {
		return 0, err
	}
	seq, err := e.apply(b.Bytes()+b.Len()*opBytes, func(p *pebble.Batch) error {
		for _, op := range b.Ops() {
			if err := appendOp(p, op); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	e.deletions.addBatch(b.Ops())
	e.writes.Add(1)
	e.written.Add(uint64(b.Bytes()))
	e.unflushed.wrote(b.Bytes() + b.Len()*entryBytes)
	return seq, nil
}

// opBytes is the approximate overhead of an operation in a pebble batch.
const opBytes = 1 + 1 + 2*3

func appendOp(p *pebble.Batch, op engine.Op) error {
	if op.Delete {
		d := p.DeleteDeferred(1 + len(op.Key))
		appendKey(d.Key[:0], op.CF, op.Key)
		return d.Finish()
	}
	d := p.SetDeferred(1+len(op.Key), len(op.Value))
	appendKey(d.Key[:0], op.CF, op.Key)
	copy(d.Value, op.Value)
	return d.Finish()
}

// DeleteRange implements engine.Engine: one range tombstone.
func (e *Engine) DeleteRange(cf engine.CF, from, to []byte) (uint64, error) {
	if !cf.Valid() {
		return 0, engine.ErrUnknownCF
	}
	lower, upper := bounds(cf, from, to)
	if string(lower) >= string(upper) {
		return e.last.Load(), e.refusal()
	}
	seq, err := e.apply(len(lower)+len(upper), func(p *pebble.Batch) error {
		return p.DeleteRange(lower, upper, nil)
	})
	e.deletions.addRange(cf, from, to)
	return seq, err
}

// reusedBatchBytes is the largest batch whose memory pebble keeps for the next. Its default is 1 MiB, which
// the writes of one round exceed whenever values are long.
const reusedBatchBytes = 4 << 20

// apply writes the batch that fill builds, together with its sequence number.
func (e *Engine) apply(bytes int, fill func(*pebble.Batch) error) (uint64, error) {
	// Writers copy their rows side by side. Filling a batch does not touch the database, which may
	// therefore be closed.
	p := e.db.NewBatchWithSize(bytes+64, pebble.WithMaxRetainedSizeBytes(reusedBatchBytes))
	defer p.Close() // it fails only when it is called twice
	err := fill(p)

	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.refusal(); err != nil {
		return 0, err
	}
	if e.opts.ReadOnly {
		return 0, engine.ErrReadOnly
	}
	seq := e.last.Load() + 1
	if err == nil {
		err = p.Set(seqKey, binary.BigEndian.AppendUint64(nil, seq), nil)
	}
	if err == nil {
		err = e.db.Apply(p, pebble.NoSync)
	}
	if err != nil {
		return 0, e.fail(errors.Wrapf(err, "write batch %d", seq))
	}
	e.views.retire()
	e.last.Store(seq)
	return seq, nil
}
