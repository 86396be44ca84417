package txn

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// TiKV limits a request by its bytes, so clients send more keys than one log entry takes. Such a
// request is served in pieces:
//
//  1. Each piece decides under its latches, and writes nothing. An error ends the request.
//  2. Each piece decides again and writes, one after the other. The piece of the primary key is
//     the first, because that key decides the transaction. Keys that a prewrite only checks are
//     left out, and so are the pieces of a commit or rollback that had nothing to write.
//
// Other requests may come between the pieces. The protocol allows that: the pieces are like the
// requests of one transaction to several regions.

// rowsOfKey is how many operations one key can take in a write: a LockOnly commit has its
// own row, the front row and the removed lock.
const rowsOfKey = 3

// noPrimary is the index of the primary key in a request that does not have it.
const noPrimary = -1

// inPieces calls serve for pieces of items until it fails, and begins with the piece that has the
// index primary. It halves a piece that does not fit. That is only an estimate, so it also halves
// a piece that the backend has rejected for its size.
func inPieces[T any](items []T, primary int, fits func([]T) bool, serve func([]T) error) error {
	if len(items) <= 1 {
		return serve(items)
	}
	if fits(items) {
		if err := serve(items); !tooLarge(err) {
			return err
		}
	}
	half := len(items) / 2
	first, second := items[:half], items[half:]
	if primary >= half {
		first, second, primary = second, first, primary-half
	}
	if err := inPieces(first, primary, fits, serve); err != nil {
		return err
	}
	return inPieces(second, noPrimary, fits, serve)
}

// tooLarge reports whether the backend has rejected a write for its size, and proposed nothing.
func tooLarge(err error) bool { return err != nil && errors.As(err, new(*region.EntryTooLarge)) }

// rehearse lets a command decide without writing, and reports whether it would write.
func (kv *KV) rehearse(ctx context.Context, ref region.Ref, c *command) (writes bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	err = kv.execute(ctx, ref, &command{keys: c.keys, decide: func(d *draft) error {
		err := c.decide(d)
		writes = d.writes.Len() > 0
		d.writes.Truncate(0)
		return err
	}})
	return writes, err
}

// keysFit estimates whether one write can end the locks of some keys. It leaves out the values
// that the locks may hold.
func (kv *KV) keysFit(users [][]byte) bool {
	if len(users) > kv.limits.WriteKeys/rowsOfKey {
		return false
	}
	size := 0
	for _, user := range users {
		size += len(user)
	}
	return size <= kv.limits.BatchBytes/rowsOfKey
}

// mutationsFit estimates whether one write can take some mutations of a prewrite. Each lock has a
// copy of the primary key.
func (kv *KV) mutationsFit(p *percolator.Prewrite, some []percolator.Mutation) bool {
	if len(some) > kv.limits.WriteKeys/rowsOfKey {
		return false
	}
	size := 0
	for i := range some {
		size += len(some[i].Key) + len(some[i].Value)
	}
	if !indivisible(p) {
		size += len(some) * len(p.Primary)
	}
	return size <= kv.limits.BatchBytes
}

// indivisible reports whether a prewrite must commit all of its keys in one write, without locks.
func indivisible(p *percolator.Prewrite) bool {
	return p.Protocol == percolator.OnePhase && p.MaxCommit == 0
}
