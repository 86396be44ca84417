package election

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// pulse returns the writes that renew a term among several members.
func (e *Elector) pulse() []storage.Op {
	if !e.o.Pulse {
		return nil
	}
	return []storage.Op{storage.Put(storage.PulsePath, storage.EncodeNumber(uint64(e.o.Lease.Milliseconds())))}
}

// renew renews a term's lease and its pulse. The term may count on neither alone.
func (e *Elector) renew(ctx context.Context, term *Leadership) error {
	if err := term.lease.Renew(ctx); err != nil || !e.o.Pulse {
		return err
	}
	_, err := e.o.KV.Commit(ctx, storage.Txn{Guard: term.guard, Then: e.pulse()})
	return err
}

// sighting is when a member first saw a revision of the pulse.
type sighting struct {
	revision int64
	at       time.Time
}

// follow returns when the leader key has changed. If neither that key nor the pulse does for as long
// as the leader's lease, it deletes the leader key.
func (e *Elector) follow(ctx context.Context, leader *storage.Item) error {
	leaderChanged := e.change(storage.LeaderPath, leader.Revision)
	pulse, err := e.o.KV.Get(ctx, storage.PulsePath)
	if err != nil {
		return err
	}
	if pulse == nil || pulse.Revision < leader.Revision { // an older release: its lease must expire
		return leaderChanged(ctx)
	}
	millis, err := storage.DecodeNumber(pulse)
	if err != nil {
		return err
	}

	// The pulses of a term all have the same value, so the later ones need not be read.
	for revision := pulse.Revision; revision != 0; {
		if revision != e.seen.revision {
			e.seen = sighting{revision, e.o.Env.Now()}
		}
		// INVARIANT: the leader counts its lease from before it wrote the pulse, and this member from
		// after it saw the pulse. A later pulse fails the condition.
		over := e.seen.at.Add(time.Duration(millis) * time.Millisecond)
		left := over.Sub(e.o.Env.Now())
		if left <= 0 {
			e.observe(nil)
			return e.dropKey(ctx, leader.Revision, storage.Cond{Key: storage.PulsePath, Revision: revision})
		}

		last, next := revision, make(chan int64, 1)
		pulsed := func(ctx context.Context) error {
			now, err := e.o.KV.AwaitChange(ctx, storage.PulsePath, last)
			if err == nil {
				next <- now
			}
			return err
		}
		silence := func(ctx context.Context) error { return e.o.Env.Sleep(ctx, left) }
		switch err := e.first(ctx, leaderChanged, pulsed, silence); {
		case err != nil:
			return err
		case len(next) > 0:
			revision = <-next
		case e.o.Env.Now().Before(over):
			return nil // the leader key has changed
		}
	}
	return nil
}

// change returns a function that waits until a key is not at the revision.
func (e *Elector) change(key string, revision int64) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := e.o.KV.AwaitChange(ctx, key, revision)
		return err
	}
}

// first runs all waits, and returns the result of the one that ends first.
func (e *Elector) first(ctx context.Context, waits ...func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, ended := make(chan error, len(waits)), env.NewEvent(e.o.Env)
	for _, wait := range waits {
		e.o.Env.Go(func() {
			results <- wait(ctx)
			ended.Wake()
		})
	}
	if err := ended.Wait(ctx); err != nil {
		return err
	}
	return <-results
}
