package worker

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"hash"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
)

// pacedBytes is how much Hash reads between two pauses.
const pacedBytes = 1 << 20

// Hash returns the hash of a region's rows, descriptor and apply state. Consistent
// replicas have the same hash. Hash calls rest after every pacedBytes and at the end.
func Hash(ctx context.Context, h apply.Hashing, rest func(bytes int)) ([]byte, error) {
	w := hasher{view: h.View, sum: sha256.New(), rest: rest}
	if err := w.state(h.Region.Id); err != nil {
		return nil, errors.Wrapf(err, "region %d: hash its state", h.Region.Id)
	}
	for _, r := range apply.Ranges(h.Region.StartKey, h.Region.EndKey) {
		w.bytes([]byte{byte(r.CF)})
		if err := w.rows(r.CF, engine.IterOptions{Lower: r.From, Upper: r.To, Stop: ctx.Err}); err != nil {
			return nil, errors.Wrapf(err, "region %d: hash its rows", h.Region.Id)
		}
	}
	rest(w.read)
	return w.sum.Sum(nil), nil
}

type hasher struct {
	view engine.Snapshot
	sum  hash.Hash
	rest func(int)
	read int // since the last rest
	head [binary.MaxVarintLen64]byte
}

// state hashes the parts of a replica's records that all replicas share. It omits the
// departing peer and the log's truncation point.
func (w *hasher) state(id uint64) error {
	value, _, err := w.view.Get(engine.Local, keys.RegionStateKey(id))
	if err != nil {
		return err
	}
	local, err := apply.DecodeRegionState(value)
	if err != nil {
		return &engine.Corrupt{Where: "family local", What: err.Error()}
	}
	descriptor, err := local.Region.Marshal()
	if err != nil {
		return err
	}
	value, _, err = w.view.Get(engine.Local, keys.ApplyStateKey(id))
	if err != nil {
		return err
	}
	applied, err := apply.DecodeApplyState(value)
	if err != nil {
		return &engine.Corrupt{Where: "family local", What: err.Error()}
	}
	w.bytes(descriptor)
	w.bytes(binary.AppendUvarint(binary.AppendUvarint(nil, applied.AppliedIndex), applied.CommitTerm))
	if applied.Floor != 0 { // a release that knows no floors must compute the same hash
		w.bytes(binary.BigEndian.AppendUint64(nil, applied.Floor))
	}
	if applied.ResetTime != 0 { // the first byte distinguishes it from a floor
		w.bytes(binary.BigEndian.AppendUint64([]byte{'r'}, applied.ResetTime))
	}
	return nil
}

func (w *hasher) rows(cf engine.CF, o engine.IterOptions) error {
	it := w.view.Iterator(cf, o)
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			return err
		}
		w.bytes(it.Key())
		w.bytes(value)
		if w.read >= pacedBytes {
			w.rest(w.read)
			w.read = 0
		}
	}
	if err := it.Err(); err != nil {
		return err
	}
	// Damage that has hidden no row yet still keeps the replica from collecting and from
	// building snapshots.
	return engine.Verify(w.view, cf, o.Lower, o.Upper)
}

// bytes hashes b and its length.
func (w *hasher) bytes(b []byte) {
	w.sum.Write(w.head[:binary.PutUvarint(w.head[:], uint64(len(b)))])
	w.sum.Write(b)
	w.read += len(b)
}
