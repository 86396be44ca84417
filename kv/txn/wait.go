package txn

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/internal/lockwait"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// AwaitLock is PessimisticLock for a request that waits while other transactions hold its keys. It
// fills in the region and the transaction of wait. Instead of Locked it fails with lockwait.Timeout
// or lockwait.Deadlock.
func (kv *KV) AwaitLock(ctx context.Context, ref region.Ref, p percolator.PessimisticLock, wait lockwait.Request) (results []percolator.LockResult, err error) {
	wait.Ref, wait.Start = ref, p.Start
	w := kv.waits.Begin(wait)
	defer func() { w.End(err) }()
	for {
		if results, err = kv.attemptLock(ctx, ref, p, w); !errors.Is(err, lockwait.ErrQueued) {
			return results, err
		}
		if err = w.Wait(ctx); err != nil {
			return nil, err
		}
	}
}

// Waits returns the requests that wait for locks.
func (kv *KV) Waits() *lockwait.Table { return kv.waits }

// queueing makes a command join a queue where it would fail with Locked, or overtake other requests.
// It joins under its latches, so no write comes between the attempt and the wait. w may be nil.
func queueing(c *command, w *lockwait.Waiter) *command {
	if w == nil {
		return c
	}
	decide := c.decide
	c.decide = func(d *draft) error {
		if err := w.Admit(c.keys); err != nil {
			return err
		}
		err := decide(d)
		if locked := (*percolator.Locked)(nil); errors.As(err, &locked) {
			return w.Blocked(locked)
		}
		return err
	}
	return c
}

// announcing is a backend that tells the queues of every latched write.
type announcing struct {
	backend.Backend
	waits *lockwait.Table
}

// Submit implements backend.Backend. An unknown outcome means that the leader has changed, which
// ends the waiters.
func (s announcing) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	if s.waits.Empty() {
		s.Backend.Submit(ref, w, done)
		return
	}
	var locks []engine.Op
	for _, op := range w.Batch.Ops() {
		if op.CF == engine.Lock {
			locks = append(locks, op)
		}
	}
	s.Backend.Submit(ref, w, func(err error) {
		if err == nil {
			s.waits.Applied(locks)
		}
		done(err)
	})
}
