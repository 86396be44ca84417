package election

import (
	"cmp"
	"context"
	"errors"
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

// sighting is when a member first read a revision of the pulse.
type sighting struct {
	revision int64
	at       time.Time
}

// errPulsed ends a wait for the leader's next pulse.
var errPulsed = errors.New("the leader has renewed its term")

// follow returns when the leader key has changed. If neither that key nor the pulse does for as long
// as the leader's lease, it deletes the leader key.
func (e *Elector) follow(ctx context.Context, leader *storage.Item) error {
	for {
		if err := e.awaitPulse(ctx, leader); !errors.Is(err, errPulsed) {
			return err
		}
	}
}

// awaitPulse is like follow, but also returns errPulsed when the pulse has changed.
func (e *Elector) awaitPulse(ctx context.Context, leader *storage.Item) error {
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
	if pulse.Revision != e.seen.revision {
		e.seen = sighting{pulse.Revision, e.o.Env.Now()}
	}
	// INVARIANT: the leader counts its lease from before it wrote the pulse, and this member from
	// after it read the pulse. A later pulse fails the condition.
	over := e.seen.at.Add(time.Duration(millis) * time.Millisecond)
	if left := over.Sub(e.o.Env.Now()); left > 0 {
		silence := func(ctx context.Context) error { return e.o.Env.Sleep(ctx, left) }
		pulsed := func(ctx context.Context) error {
			return cmp.Or(e.o.KV.AwaitChange(ctx, storage.PulsePath, pulse.Revision), errPulsed)
		}
		if err := e.first(ctx, leaderChanged, pulsed, silence); err != nil || e.o.Env.Now().Before(over) {
			return err
		}
	}
	e.observe(nil)
	return e.dropKey(ctx, leader.Revision, storage.Cond{Key: storage.PulsePath, Revision: pulse.Revision})
}

// change returns a function that waits until a key is not at the revision.
func (e *Elector) change(key string, revision int64) func(context.Context) error {
	return func(ctx context.Context) error { return e.o.KV.AwaitChange(ctx, key, revision) }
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
