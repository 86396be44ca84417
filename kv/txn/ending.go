package txn

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// ending is a request that commits or rolls back one transaction on some keys. It has no limit of
// its own, because a lock that was accepted must be able to end.
type ending struct {
	start uint64
	users [][]byte // as KV.sortedKeys returns them

	// step ends the transaction on one key. It may see a key more than once.
	step func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key) error
	// verdict, if not nil, may reject the request after step has seen all keys.
	verdict func(writes bool) error
	// amend, if not nil, may replace an error of step.
	amend func(d *draft, k percolator.Key, err error) error
}

// piece returns the keys and the decision of a command that writes the ending on some of its keys.
func (e *ending) piece(users [][]byte) (keys []percolator.Key, decide func(*draft) error) {
	keys = encodeKeys(users)
	return keys, func(d *draft) error {
		before := d.writes.Len()
		if err := e.steps(d, keys); err != nil {
			return err
		}
		return e.judge(d.writes.Len() > before)
	}
}

func (e *ending) steps(d *draft, keys []percolator.Key) error {
	for _, k := range keys {
		if err := e.step(d.reader, &d.writes, k); err != nil {
			if e.amend != nil {
				return e.amend(d, k, err)
			}
			return err
		}
	}
	return nil
}

func (e *ending) judge(writes bool) error {
	if e.verdict == nil {
		return nil
	}
	return e.verdict(writes)
}

// end serves an ending in one write if it can, and otherwise in pieces. After the piece of the
// primary key the transaction is decided, so a failure is then an unknown outcome.
func (kv *KV) end(ctx context.Context, ref region.Ref, e *ending) error {
	if kv.keysFit(e.users) {
		if err := kv.endPiece(ctx, ref, e, e.users); !tooLarge(err) {
			return err
		}
	}
	done := map[string]bool{}
	primary, writes, err := kv.checkEnding(ctx, ref, e, done)
	if err != nil || !writes {
		return err
	}
	begun := false
	err = inPieces(e.users, primary, kv.keysFit, func(users [][]byte) (err error) {
		if !done[string(users[0])] { // or each repetition after a time-out would get less far
			err = kv.endPiece(ctx, ref, e, users)
		}
		begun = begun || err == nil
		return err
	})
	if err != nil && begun && primary != noPrimary {
		return &region.Undetermined{Region: ref.Region, Why: "only some keys of the request are written: " + err.Error()}
	}
	return err
}

func (kv *KV) endPiece(ctx context.Context, ref region.Ref, e *ending, users [][]byte) error {
	keys, decide := e.piece(users)
	return kv.execute(ctx, ref, &command{keys: keys, decide: decide})
}

// checkEnding decides all keys of an ending without writing. It returns the index of the key that
// the transaction's locks name as their primary key, and whether anything is left to write. It
// marks in done the first key of each piece that has nothing to write.
func (kv *KV) checkEnding(ctx context.Context, ref region.Ref, e *ending, done map[string]bool) (primary int, writes bool, err error) {
	var named []byte
	err = inPieces(e.users, noPrimary, kv.keysFit, func(users [][]byte) error {
		keys := encodeKeys(users)
		pieceWrites, err := kv.rehearse(ctx, ref, &command{keys: keys, decide: func(d *draft) (err error) {
			if named == nil {
				if named, err = primaryOf(d.reader, keys, e.start); err != nil {
					return err
				}
			}
			return e.steps(d, keys)
		}})
		writes, done[string(users[0])] = writes || pieceWrites, !pieceWrites
		return err
	})
	if err != nil {
		return noPrimary, false, err
	}
	primary, found := slices.BinarySearchFunc(e.users, named, bytes.Compare)
	if !found {
		primary = noPrimary
	}
	return primary, writes, e.judge(writes)
}

// primaryOf returns the primary key of a transaction, or nil if it has prewritten none of the keys.
// A pessimistic lock may name a former primary key.
func primaryOf(r *mvcc.Reader, keys []percolator.Key, start uint64) ([]byte, error) {
	for _, k := range keys {
		if lock, locked, err := r.Lock(k.Stored); err != nil || locked && lock.Start == start && lock.Kind != mvcc.Pessimistic {
			return bytes.Clone(lock.Primary), err
		}
	}
	return nil, nil
}
