package election

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Options configures an Elector.
type Options struct {
	KV    storage.KV
	Value []byte // the leader key's value while this member leads

	// Own reports whether an earlier run of this member wrote a leader key. That run has ended,
	// because this process holds its data directory, so its lease need not expire first.
	Own func(value []byte) bool

	// Turn, if set, restricts when this member campaigns and leads.
	Turn Turn

	// Pulse makes a leader write each renewal, so that the others can depose it one Lease after
	// the last. A member that is alone needs none.
	Pulse bool

	Lease  time.Duration
	Env    env.Env
	Logger *slog.Logger
}

// Turn reports whether a member should lead. Safety does not depend on it.
type Turn interface {
	Ours() bool

	// Await returns nil once Ours returns that value.
	Await(ctx context.Context, ours bool) error
}

// Elector campaigns for one member.
type Elector struct {
	o    Options
	seen sighting // used only by Run

	mu     sync.Mutex
	leader []byte
}

// New returns an Elector. Call Run to campaign.
func New(o Options) *Elector { return &Elector{o: o} }

// Leader returns the value of the newest leader key this member has seen; nil while there is none.
func (e *Elector) Leader() []byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.leader
}

func (e *Elector) observe(leader []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.leader = leader
}

// Run campaigns until ctx ends, and again after every lost term. It calls lead for each term. lead
// must return soon after its context ends; if it returns earlier, the member resigns.
func (e *Elector) Run(ctx context.Context, lead func(ctx context.Context, l *Leadership) error) {
	const patience = 200 * time.Millisecond
	for ctx.Err() == nil {
		term, err := e.campaign(ctx)
		if err == nil {
			err = e.serve(ctx, term, lead)
		}
		if err != nil && ctx.Err() == nil {
			e.o.Logger.Warn("scheduler does not lead, trying again", "err", err)
			_ = e.o.Env.Sleep(ctx, patience)
		}
	}
}

// campaign returns once this member holds the leader key.
func (e *Elector) campaign(ctx context.Context) (*Leadership, error) {
	for {
		item, err := e.o.KV.Get(ctx, storage.LeaderPath)
		if err != nil {
			return nil, err
		}
		switch {
		case item == nil && e.o.Turn != nil && !e.o.Turn.Ours():
			e.observe(nil)
			turn := func(ctx context.Context) error { return e.o.Turn.Await(ctx, true) }
			if err := e.first(ctx, turn, e.change(storage.LeaderPath, 0)); err != nil {
				return nil, err
			}
		case item == nil:
			e.observe(nil)
			term, err := e.claim(ctx)
			if !errors.Is(err, storage.ErrConflict) {
				return term, err
			}
		case e.o.Own(item.Value):
			if err := e.dropKey(ctx, item.Revision); err != nil {
				return nil, err
			}
		default:
			e.observe(item.Value)
			if err := e.follow(ctx, item); err != nil {
				return nil, err
			}
		}
	}
}

// claim writes the leader key if it is still absent.
func (e *Elector) claim(ctx context.Context) (*Leadership, error) {
	ctx, cancel := env.WithTimeout(ctx, e.o.Env, e.patience())
	defer cancel()
	sent := e.o.Env.Now()
	lease, err := e.o.KV.Grant(ctx, e.o.Lease)
	if err != nil {
		return nil, err
	}
	revision, err := e.o.KV.Commit(ctx, storage.Txn{
		If:   []storage.Cond{{Key: storage.LeaderPath}},
		Then: append(e.pulse(), storage.Op{Key: storage.LeaderPath, Value: e.o.Value, Lease: lease.ID()}),
	})
	if err != nil {
		e.revoke(ctx, lease)
		return nil, err
	}
	e.observe(e.o.Value)
	term := &Leadership{
		guard: storage.Cond{Key: storage.LeaderPath, Revision: revision},
		lease: lease, ttl: e.o.Lease, now: e.o.Env.Now,
	}
	term.extend(sent)
	return term, nil
}

// patience limits a write. etcd loses one that meets a change of its leader, and says so late.
func (e *Elector) patience() time.Duration { return e.o.Lease - e.o.Lease/3 }

// dropKey deletes the leader key if it is still at the given revision, and the conditions hold.
func (e *Elector) dropKey(ctx context.Context, revision int64, also ...storage.Cond) error {
	ctx, cancel := env.WithTimeout(ctx, e.o.Env, e.patience())
	defer cancel()
	_, err := e.o.KV.Commit(ctx, storage.Txn{
		If:   append(also, storage.Cond{Key: storage.LeaderPath, Revision: revision}),
		Then: []storage.Op{storage.Delete(storage.LeaderPath)},
	})
	if errors.Is(err, storage.ErrConflict) {
		return nil
	}
	return err
}

// serve runs one term to its end.
func (e *Elector) serve(ctx context.Context, term *Leadership, lead func(context.Context, *Leadership) error) error {
	leaderCtx, resign := context.WithCancel(ctx)
	var tasks []env.Event
	keepers := []func(context.Context) error{e.renewer(term), e.watcher(term)}
	if e.o.Turn != nil {
		keepers = append(keepers, func(ctx context.Context) error { return e.o.Turn.Await(ctx, false) })
	}
	for _, keep := range keepers {
		done := env.NewEvent(e.o.Env)
		tasks = append(tasks, done)
		e.o.Env.Go(func() {
			defer done.Wake()
			err := keep(leaderCtx)
			term.end()
			switch {
			case leaderCtx.Err() != nil:
			case err == nil:
				e.o.Logger.Info("another scheduler takes over")
			default:
				e.o.Logger.Warn("leadership lost", "err", err)
			}
			resign()
		})
	}
	e.o.Logger.Info("this scheduler leads")
	err := lead(leaderCtx, term)
	term.end()
	resign()
	for _, done := range tasks {
		_ = done.Wait(context.WithoutCancel(ctx)) // only Wake ends the wait
	}
	e.observe(nil)
	e.revoke(ctx, term.lease) // deletes only this term's key
	return err
}

// renewer returns a task that renews the lease. The task ends when the lease is gone, or
// when no renewal succeeded within the lease's duration.
func (e *Elector) renewer(term *Leadership) func(context.Context) error {
	pause := term.ttl / 3
	return func(ctx context.Context) error {
		for sent := e.o.Env.Now(); ; {
			// The term counts from the sending, so a slow renewal must not delay the next.
			if err := e.o.Env.Sleep(ctx, min(pause, sent.Add(pause).Sub(e.o.Env.Now()))); err != nil {
				return err
			}
			sent = e.o.Env.Now()
			limited, cancel := env.WithTimeout(ctx, e.o.Env, e.patience())
			err := e.renew(limited, term)
			cancel()
			switch {
			case err == nil:
				term.extend(sent)
			case errors.Is(err, storage.ErrLeaseGone) || errors.Is(err, storage.ErrGuardLost) || !term.Valid():
				return err
			}
		}
	}
}

// watcher returns a task that ends when the leader key changes.
func (e *Elector) watcher(term *Leadership) func(context.Context) error {
	return func(ctx context.Context) error {
		if _, err := e.o.KV.AwaitChange(ctx, storage.LeaderPath, term.guard.Revision); err != nil {
			return err
		}
		return storage.ErrGuardLost
	}
}

// revoke lets the next leader start at once. If it fails, the lease expires.
func (e *Elector) revoke(ctx context.Context, lease storage.Lease) {
	ctx, cancel := env.WithTimeout(context.WithoutCancel(ctx), e.o.Env, time.Second)
	defer cancel()
	if err := lease.Revoke(ctx); err != nil {
		e.o.Logger.Warn("leader lease not revoked, it will expire", "err", err)
	}
}
