package gc

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Settings say when rounds run and what they keep.
type Settings struct {
	// Enabled makes rounds run by the clock. Requested rounds run either way.
	Enabled bool

	Life     time.Duration // how long a version stays readable after it was replaced
	Interval time.Duration // between two rounds
}

// Options connects a Collector to its cluster. Ended may be nil, and so may Keyspaces together
// with Uncompacted.
type Options struct {
	Settings

	// CurrentSettings, if not nil, replaces Settings by values that can change. It must not block,
	// and Open does not call it.
	CurrentSettings func() Settings

	// KV is guarded by the term's leader key. The Collector calls only Get, Range and Commit.
	KV storage.KV

	// Timestamp returns a timestamp above all earlier ones.
	Timestamp func(context.Context) (uint64, error)

	// EndLocks ends every lock of the key space whose transaction began at or before upTo. It spares
	// live transactions that began after spareAfter, and returns the start of the oldest, or 0.
	EndLocks func(ctx context.Context, upTo, spareAfter uint64) (oldestSpared uint64, err error)

	// Keyspaces returns the keyspaces in the order of their ids. It does not block.
	Keyspaces func() []Keyspace

	// Uncompacted returns the oldest time that the uncompacted revisions of a keyspace with etcd's
	// API need, or 0 if nothing is compacted.
	Uncompacted func(ctx context.Context, keyspace uint32) (uint64, error)

	// Transactional reports whether the cluster holds transactions. No round runs until it does.
	Transactional func() bool

	// Ended receives the result of each round.
	Ended func(error)

	Env    env.Env // its clock decides when a round is due, and nothing else
	Logger *slog.Logger
}

// Collector owns the state of garbage collection during one term. It is safe for concurrent use.
type Collector struct {
	o       Options
	writing *env.Slots // one change at a time

	unconfirmed atomic.Bool

	mu       sync.Mutex // never held while blocking
	stored   stored     // the durable state is this one or a later one
	unsure   bool       // storage may differ from stored, until the next write succeeds
	progress Progress
	requests []*request
	wake     func() // ends Run's sleep
	stopped  bool   // Run has returned
}

// Open loads the state. It returns a *storage.Corrupt if that is damaged.
func Open(ctx context.Context, o Options) (*Collector, error) {
	s, err := load(ctx, o.KV)
	if err != nil {
		return nil, err
	}
	if o.Keyspaces == nil {
		o.Keyspaces = func() []Keyspace { return nil }
	}
	c := &Collector{o: o, writing: env.NewSlots(o.Env, 1), stored: s, wake: func() {}}
	return c, c.adoptPublished(ctx)
}

// adoptPublished reconciles the state with the key that older clients read, because releases
// without garbage collection let clients write anything there. A valid later time counts as a
// request to advance. Every other value is overwritten.
func (c *Collector) adoptPublished(ctx context.Context) error {
	item, err := c.o.KV.Get(ctx, storage.SafePointPath)
	if err != nil || item == nil || string(item.Value) == strconv.FormatUint(c.Points().Txn, 10) {
		return err
	}
	_, err = c.Change(ctx, func(s *safepoint.State, now uint64) error {
		published, err := strconv.ParseUint(string(item.Value), 10, 64)
		if err == nil {
			err = s.SetTxn(now, published)
		}
		if err != nil {
			c.o.Logger.Warn("the safe point that a client stored is invalid, and is replaced", "err", err)
		}
		return nil
	})
	c.unsure = err != nil // Run overwrites the key later
	return nil
}

// SetUnconfirmed records whether the holds of a lost scheduler may still be missing. While they
// may, no round runs, and a change that advances a safe point is refused.
func (c *Collector) SetUnconfirmed(unconfirmed bool) { c.unconfirmed.Store(unconfirmed) }

var errUnconfirmed = safepoint.Refuse(safepoint.Conflict,
	"the safe point does not advance until the settings of the recovered scheduler are confirmed: see flotilla status")

// Settings returns the settings of the cluster.
func (c *Collector) Settings() Settings {
	if c.o.CurrentSettings != nil {
		return c.o.CurrentSettings()
	}
	return c.o.Settings
}

// Points returns the safe points. It does not block.
func (c *Collector) Points() safepoint.Points { return c.current().Points }

// Holds returns the stored holds, of which some may have expired. It does not block.
func (c *Collector) Holds() []safepoint.Hold { return slices.Clone(c.current().Holds) }

func (c *Collector) current() stored {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stored
}

// Change applies step to the state, without its expired holds, and returns the result once it is
// durable. step may run more than once and must not block. If step returns an error, nothing
// changes. After any other error the change may still take effect.
//
// Change writes even if step changes nothing. The write proves that this term still lasts, and
// that no earlier write with an unknown outcome can arrive.
func (c *Collector) Change(ctx context.Context, step func(s *safepoint.State, now uint64) error) (safepoint.State, error) {
	if err := c.writing.Acquire(ctx); err != nil {
		return safepoint.State{}, err
	}
	defer c.writing.Release()
	for old := c.current(); ; {
		now, err := c.o.Timestamp(ctx)
		if err != nil {
			return safepoint.State{}, err
		}
		next := old
		next.Expire(now)
		if err := step(&next.State, now); err != nil {
			return safepoint.State{}, err
		}
		if c.unconfirmed.Load() && (next.Txn > old.Txn || next.GC > old.GC) {
			return safepoint.State{}, errUnconfirmed
		}
		next.revision, err = c.o.KV.Commit(ctx, old.replace(&next.State))
		c.wrote(next, err)
		if !errors.Is(err, storage.ErrConflict) {
			return next.State, err
		}
		if old, err = load(ctx, c.o.KV); err != nil { // an earlier write of ours did arrive
			return safepoint.State{}, err
		}
	}
}

// wrote records the outcome of a write.
func (c *Collector) wrote(next stored, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unsure = err != nil; c.unsure {
		return
	}
	if next.GC > c.stored.GC && next.AwaitsLocks() {
		c.wake()
	}
	c.stored = next
}

// Progress describes the rounds of this term.
type Progress struct {
	Running      bool
	Failures     int    // rounds that have failed since the last success
	Failure      string // why the last of them failed
	FailingSince time.Time
}

// Progress returns the state of the rounds. It does not block.
func (c *Collector) Progress() Progress {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.progress
}

// Status is the state of garbage collection at one time.
type Status struct {
	Settings
	safepoint.State // without expired holds
	Progress
	Now           uint64
	Transactional bool
	Blocker       *safepoint.Blocker // nil if nothing keeps collection back
}

// Status returns the present state.
func (c *Collector) Status(ctx context.Context) (Status, error) {
	s := Status{Settings: c.Settings(), State: c.current().State, Progress: c.Progress(), Transactional: c.o.Transactional()}
	var err error
	if s.Now, err = c.o.Timestamp(ctx); err != nil {
		return Status{}, err
	}
	s.Expire(s.Now)
	s.Blocker = s.State.Blocker(s.Now, s.Life)
	return s, nil
}
