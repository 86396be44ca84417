package storedata

import (
	"cmp"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
	"github.com/flotillakv/flotilla/scheduler/locks"
)

func firstKey(r keyspace.Range) client.Scan {
	return client.Scan{From: r.Start, To: r.End, Limit: 1, KeyOnly: true}
}

// findKey returns a *lifecycle.NotEmpty if a key is locked or has a value. It reads the locks first,
// because a lock may become a value meanwhile.
func findKey(ctx context.Context, c *client.Client, holds kind.Kind, r keyspace.Range) error {
	if holds == kind.Raw {
		pairs, err := c.Scan(ctx, firstKey(r))
		if len(pairs) > 0 {
			return &lifecycle.NotEmpty{Key: pairs[0].Key}
		}
		return err
	}
	now, err := c.Now(ctx)
	if err != nil {
		return err
	}
	for l, err := range c.Locks(ctx, r.Start, r.End, now) {
		if err != nil {
			return err
		}
		if alive, err := c.Internal().ResolveLocks(ctx, []client.Lock{l}); alive > 0 || locks.IsRefusal(err) {
			return &lifecycle.NotEmpty{Key: l.Key}
		} else if err != nil {
			return err
		}
	}
	for p, err := range c.Internal().Peek(ctx, firstKey(r)) {
		return cmp.Or[error](err, &lifecycle.NotEmpty{Key: p.Key})
	}
	return nil
}

// findOldKey is like findKey for the snapshots that the scheduler knows of: the oldest that can be
// read, and those of barriers. No request lists all versions of a range.
func (w *Worker) findOldKey(ctx context.Context, c *client.Client, ranges []keyspace.Range) error {
	status, err := w.GC.Status(ctx)
	if err != nil {
		return err
	}
	times := []uint64{status.Txn}
	for _, h := range status.Holds {
		times = append(times, max(h.At, status.Txn))
	}
	slices.Sort(times)
	for _, at := range slices.Compact(times) {
		if at == 0 || at > status.Now {
			continue
		}
		if err := c.ViewAt(ctx, client.Timestamp(at), func(tx *client.Tx) error {
			for _, r := range ranges {
				for p, err := range tx.Range(ctx, firstKey(r)) {
					return cmp.Or[error](err, &lifecycle.NotEmpty{Key: p.Key, Old: true})
				}
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}
