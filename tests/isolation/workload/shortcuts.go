package workload

import (
	"context"
	"math/rand/v2"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/isolation"
)

// blind plans to write up to three keys of Mixed, and to read nothing.
func (w *Workload) blind(r *rand.Rand) plan {
	keys := w.keys[Mixed]
	return plan{"blind", false, func(t *txn) {
		for range 1 + r.IntN(3) {
			if key := keys[r.IntN(len(keys))]; r.IntN(4) == 0 {
				t.write(isolation.Delete, key, "")
			} else {
				t.write(isolation.Put, key, t.unique())
			}
		}
	}}
}

// getLatest reads a key without a timestamp, and records that if it succeeds.
func (w *Workload) getLatest(ctx context.Context, c *client.Client, number int, key isolation.Bytes) error {
	began := w.now()
	stored, found, err := c.Txn().GetLatest(ctx, []byte(key))
	if err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.history = append(w.history, isolation.Txn{
		Client: number, Outcome: isolation.Committed, Latest: true, Began: began, Ended: w.now(),
		Ops: []isolation.Op{{Kind: isolation.Get, Key: key, Value: decode(stored, found)}},
	})
	return nil
}

// recentKey returns the last key of a recent transaction, whose commit may still have locks.
// REQUIRES: the history is not empty.
func (w *Workload) recentKey(r *rand.Rand) isolation.Bytes {
	w.mu.Lock()
	defer w.mu.Unlock()

	ops := w.history[len(w.history)-1-hot(r, min(len(w.history), 16))].Ops
	if len(ops) == 0 {
		return isolation.Bytes(w.all[r.IntN(len(w.all)-1)])
	}
	return ops[len(ops)-1].Key
}
