package datakind

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"
	"golang.org/x/sync/singleflight"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Options configure a Guard.
type Options struct {
	// Known is the kind that the data directory records.
	Known kind.Kind

	// Persist records the kind in the data directory, durably. An error must end the store.
	Persist func(kind.Kind) error

	// Decide asks the scheduler for the kind. An undecided cluster gets the wanted one.
	Decide func(ctx context.Context, wanted kind.Kind) (kind.Kind, error)

	// Engine is only read.
	Engine engine.Engine
}

// A Guard admits requests, writes and splits of the cluster's kind.
type Guard struct {
	o   Options
	ctx context.Context // for calls to the scheduler

	known  atomic.Value // a kind.Kind, the one in the data directory
	asking singleflight.Group
}

// New returns a Guard whose calls to the scheduler end with ctx.
func New(ctx context.Context, o Options) *Guard {
	g := &Guard{o: o, ctx: ctx}
	g.known.Store(o.Known)
	return g
}

// Transactional reports whether the store knows that its cluster holds transactions.
func (g *Guard) Transactional() bool { return g.check(kind.Transactional) == nil }

// Known returns the kind that the data directory records.
func (g *Guard) Known() kind.Kind { return g.known.Load().(kind.Kind) }

// Told records the kind that the scheduler or another store knows, unless this store knows it too.
func (g *Guard) Told(k kind.Kind) error {
	if g.Known() != kind.Undecided || k != kind.Raw && k != kind.Transactional {
		return nil
	}
	return g.note(k)
}

const (
	decideTimeout = 3 * time.Second // how long a first write waits for the scheduler
	retryAfter    = time.Second     // how long its client then waits
)

// errUndecided means that the store does not know the kind of the cluster yet.
var errUndecided = errors.New("the cluster has no kind yet")

// check returns request.WrongKind if the cluster holds the other kind, or errUndecided.
func (g *Guard) check(asked kind.Kind) error {
	switch k := g.Known(); k {
	case asked:
		return nil
	case kind.Undecided:
		return errUndecided
	default:
		return &request.WrongKind{Transactional: k == kind.Transactional}
	}
}

// AdmitRequest implements server.Options.Admit. Requests decide nothing: they may still be
// refused for another reason.
func (g *Guard) AdmitRequest(transactional bool) error {
	asked := kind.Raw
	if transactional {
		asked = kind.Transactional
	}
	if err := g.check(asked); err != errUndecided {
		return err
	}
	return nil
}

// admitWrite admits a write that is about to be proposed. The first one decides.
func (g *Guard) admitWrite(written kind.Kind) error {
	err := g.check(written)
	if err != errUndecided {
		return err
	}
	if _, err, _ = g.asking.Do(string(written), func() (any, error) { return nil, g.decide(written) }); err != nil {
		return err
	}
	return g.check(written)
}

// AdmitSplit implements raftstore.Options.AdmitSplit. Clients of transactions decode the
// bounds of regions, so a bound that is no encoded key counts as a raw write.
func (g *Guard) AdmitSplit(_ context.Context, keys [][]byte) error {
	for _, key := range keys {
		if !mvcc.IsEncodedKey(key) {
			return g.admitWrite(kind.Raw)
		}
	}
	return nil
}

// decide persists the kind of the cluster. An undecided cluster gets the wanted kind.
func (g *Guard) decide(wanted kind.Kind) error {
	if k, err := g.Learn(); err != nil || k != kind.Undecided {
		return err
	}
	ctx, cancel := context.WithTimeout(g.ctx, decideTimeout)
	defer cancel()
	k, err := g.o.Decide(ctx, wanted)
	switch {
	case err != nil:
		return &region.Busy{Reason: "the first write needs the scheduler: " + err.Error(), RetryAfter: retryAfter}
	case k != kind.Raw && k != kind.Transactional:
		return &region.Busy{Reason: "the first write needs a scheduler of this release: upgrade the scheduler", RetryAfter: retryAfter}
	}
	return g.note(k)
}

// Learn returns the kind as far as this store knows it. Rows are written after the cluster
// has been decided: a store that has a replica with rows needs no scheduler to know it.
func (g *Guard) Learn() (kind.Kind, error) {
	k := g.Known()
	if k != kind.Undecided {
		return k, nil
	}
	view := g.o.Engine.Snapshot()
	defer view.Close()
	switch k = g.Known(); {
	case k != kind.Undecided: // a store is told the kind before it receives the raw rows of a keyspace
		return k, nil
	case hasRows(view, engine.Raw):
		k = kind.Raw
	case hasRows(view, engine.Lock), hasRows(view, engine.Write), hasRows(view, engine.Default):
		k = kind.Transactional
	default:
		return k, nil
	}
	return k, g.note(k)
}

func hasRows(view engine.Snapshot, cf engine.CF) bool {
	rows := view.Iterator(cf, engine.IterOptions{KeyOnly: true})
	defer func() { _ = rows.Close() }() // without an answer the scheduler is asked
	return rows.First()
}

// note writes the kind to the data directory.
func (g *Guard) note(k kind.Kind) error {
	if err := g.o.Persist(k); err != nil {
		return err
	}
	g.known.Store(k)
	return nil
}
