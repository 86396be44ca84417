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
	body      []byte             // of index
	confirmed keyspace.Stamp     // what the scheduler is told
	required  bool               // the feature level is in force
	interrupt context.CancelFunc // ends the open request, if not nil
	changed   chan struct{}      // closed when index changes; nil if nobody waits

	marginUsed map[uint32]uint64 // bytes, by the id of a full keyspace; guarded by mu
}

// Open reads the saved catalog. required is true if the feature level is in force.
func (k *Keeper) Open(o Options, required bool) error {
	k.o, k.required = o, required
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
		return k.enforce(context.Background(), c, body, true)
	case err == nil && required: // as on every new store of such a cluster
		o.Logger.Info("waiting for the scheduler's catalog of keyspaces before serving clients")
	case err != nil:
		k.required = true
		o.Logger.Warn("the catalog of keyspaces is unreadable, clients are refused until the scheduler sends it", "err", err)
	default:
		k.index.Store(keyspace.NewIndex(new(keyspace.Catalog)))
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

// Require is called when the feature level comes into force. That the catalog was empty before
// then says nothing any more, so the Keeper asks again.
func (k *Keeper) Require() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.required {
		return
	}
	k.required, k.body, k.confirmed = true, nil, keyspace.Stamp{}
	k.publish(nil)
	if k.interrupt != nil {
		k.interrupt()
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

// Run follows the scheduler's catalog until ctx ends.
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
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	k.mu.Lock()
	report, required := keyspace.Report{Store: k.o.Store, Stamp: k.confirmed, Secured: k.o.Secured}, k.required
	if k.interrupt = cancel; offer {
		report.Offer = k.body
	}
	k.mu.Unlock()

	u, err := k.o.Sync(ctx, report)
	if err != nil || u.Catalog == nil {
		return u, err
	}
	if err = k.receive(ctx, u.Catalog, required); err != nil {
		k.o.Logger.Warn("the scheduler's catalog of keyspaces is not confirmed, retrying", "err", err)
	}
	return u, err
}

// receive enforces a catalog even if it cannot be saved, but then does not confirm it. A cluster
// that has never used the catalog gets no file.
func (k *Keeper) receive(ctx context.Context, body []byte, required bool) error {
	c, err := keyspace.Decode(body)
	if err != nil {
		return err
	}
	if x := k.Index(); x != nil && c.Revision < x.Revision {
		return errors.Errorf("its revision %d is below this store's %d", c.Revision, x.Revision)
	}
	var unsaved error
	if c.Revision > 0 || required {
		unsaved = k.o.Write(encodeFile(body))
	}
	if err := k.enforce(ctx, c, body, unsaved == nil); err != nil {
		return err
	}
	return unsaved
}

// enforce puts a catalog in force. ctx is that of the request, which Require may have ended.
func (k *Keeper) enforce(ctx context.Context, c *keyspace.Catalog, body []byte, saved bool) error {
	if c.Revision > 0 {
		if err := k.o.Mark(keyspace.FeatureOf(c).Level(), c.Kind); err != nil {
			return err
		}
	}
	x := keyspace.NewIndex(c)
	k.mu.Lock()
	defer k.mu.Unlock()
	if c.Revision > 0 || ctx.Err() == nil {
		if k.body = body; saved {
			k.confirmed = keyspace.StampOf(c.Revision, body)
		}
		k.publish(x)
	}
	return nil
}
