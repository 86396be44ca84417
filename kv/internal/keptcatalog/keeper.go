package keptcatalog

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Options configure a Keeper. All must be set.
type Options struct {
	Store   uint64
	Secured bool // as in keyspace.Report

	Read  func() (text []byte, found bool, err error)
	Write func(text []byte) error // atomic and durable

	// Mark records the feature level of a catalog in the data directory, and the cluster's kind if it
	// is decided. An error must end the store.
	Mark func(level uint64, k kind.Kind) error

	Sync   func(context.Context, keyspace.Report) (keyspace.Update, error)
	Logger *slog.Logger
}

// Keeper holds the catalog. It is safe for concurrent use. The zero value has none until Open.
type Keeper struct {
	o     Options
	index atomic.Pointer[keyspace.Index]

	mu        sync.Mutex
	body      []byte         // of index
	confirmed keyspace.Stamp // what the scheduler is told
	changed   chan struct{}  // closed when index changes; nil if nobody waits

	marginUsed map[uint32]uint64 // bytes, by the id of a full keyspace; guarded by mu
}

// Open reads the saved catalog.
func (k *Keeper) Open(o Options) error {
	k.o = o
	text, found, err := o.Read()
	var body []byte
	var c *keyspace.Catalog
	if found {
		if body, err = decodeFile(text); err == nil {
			c, err = keyspace.Decode(body)
		}
	}
	switch {
	case c != nil:
		return k.enforce(c, body, true)
	case err == nil: // as on every new store
		o.Logger.Info("waiting for the scheduler's catalog of keyspaces before serving clients")
	default:
		o.Logger.Warn("the catalog of keyspaces is unreadable, clients are refused until the scheduler sends it", "err", err)
	}
	return nil
}

// Index returns the catalog to enforce, or nil if the store must not serve clients.
func (k *Keeper) Index() *keyspace.Index { return k.index.Load() }

// Await returns when Index no longer returns old, or ctx has ended.
func (k *Keeper) Await(ctx context.Context, old *keyspace.Index) {
	k.mu.Lock()
	if k.changed == nil {
		k.changed = make(chan struct{})
	}
	changed := k.changed
	k.mu.Unlock()
	if k.Index() == old {
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// REQUIRES: k.mu.
func (k *Keeper) publish(x *keyspace.Index) {
	k.renewMargins(k.index.Swap(x), x)
	if k.changed != nil {
		close(k.changed)
		k.changed = nil
	}
}

// The pause after a request that has brought nothing doubles up to pauseLast.
const pauseFirst, pauseLast = 10 * time.Millisecond, time.Second

// Run follows the scheduler's catalog until ctx ends. REQUIRES: feature.Floor is in force. At the
// lowest levels, a scheduler of 0.6.0 assumes that no store has saved a catalog.
func (k *Keeper) Run(ctx context.Context) {
	pause := backoff.Backoff{First: pauseFirst, Max: pauseLast}
	for offer := false; ctx.Err() == nil; {
		began := time.Now()
		u, err := k.exchange(ctx, offer)
		offer = u.Wanted

		switch {
		case err == nil && u.Catalog != nil, time.Since(began) > pauseLast:
			pause.Reset()
		default:
			_ = pause.Sleep(ctx, env.Real()) // the loop checks the context
		}
	}
}

// exchange makes one request. Heartbeats already log that the scheduler does not respond.
func (k *Keeper) exchange(ctx context.Context, offer bool) (keyspace.Update, error) {
	k.mu.Lock()
	report := keyspace.Report{Store: k.o.Store, Stamp: k.confirmed, Secured: k.o.Secured}
	if offer {
		report.Offer = k.body
	}
	k.mu.Unlock()

	u, err := k.o.Sync(ctx, report)
	if err != nil || u.Catalog == nil {
		return u, err
	}
	if err = k.receive(u.Catalog); err != nil {
		k.o.Logger.Warn("the scheduler's catalog of keyspaces is not confirmed, retrying", "err", err)
	}
	return u, err
}

// receive enforces a catalog even if it cannot be saved, but then does not confirm it. It saves the
// empty catalog too, which shows a scheduler that replaces a lost one that no permissions are lost.
func (k *Keeper) receive(body []byte) error {
	c, err := keyspace.Decode(body)
	if err != nil {
		return err
	}
	if x := k.Index(); x != nil && c.Revision < x.Revision {
		return errors.Errorf("its revision %d is below this store's %d", c.Revision, x.Revision)
	}
	unsaved := k.o.Write(encodeFile(body))
	if err := k.enforce(c, body, unsaved == nil); err != nil {
		return err
	}
	return unsaved
}

// enforce puts a catalog in force.
func (k *Keeper) enforce(c *keyspace.Catalog, body []byte, saved bool) error {
	if err := k.o.Mark(keyspace.LevelOf(c), c.Kind); err != nil {
		return err
	}
	x := keyspace.NewIndex(c)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.body = body; saved {
		k.confirmed = keyspace.StampOf(c.Revision, body)
	}
	k.publish(x)
	return nil
}
