package level

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/proto/kind"
)

const (
	// The pause between two requests for a level that is held back doubles up to pauseLast.
	pauseFirst, pauseLast = 20 * time.Millisecond, time.Second

	// heldBackInterval is the time between two log lines of a store that waits for a level.
	heldBackInterval = 10 * time.Minute
)

// Options configure a Gate.
type Options struct {
	// Marked is the level that the data directory records, or 0.
	Marked uint64

	// Mark records a higher level in the data directory, durably. An error must end the store.
	Mark func(level uint64) error

	// Raise asks the scheduler for a level, and returns the level in force.
	Raise func(ctx context.Context, wanted uint64) (inForce uint64, err error)

	// Kind returns the cluster's kind as the store knows it, and Told records what others know. From
	// the level of keyspaces on, the kind is announced too: a raw row no longer reveals it.
	Kind func() kind.Kind
	Told func(kind.Kind) error

	Logger *slog.Logger
}

// A Gate knows the level in force, and so which features its store may use.
type Gate struct {
	o      Options
	newest uint64 // feature.Newest, except in tests of a later release

	marking sync.Mutex    // held while inForce rises
	inForce atomic.Uint64 // as the data directory records it

	wanted atomic.Uint64 // bit n is set if the scheduler should be asked for level n
	wake   chan struct{} // capacity 1: wanted has changed

	requiring chan struct{}              // capacity 1: a call of Require has its turn
	required  atomic.Uint64              // numbers the requests of Require
	heldBack  map[feature.Feature]uint64 // the last of them that was in vain; guarded by requiring
}

// New returns a Gate. Need has an effect only while Run runs.
func New(o Options) *Gate {
	g := &Gate{o: o, newest: feature.Newest, wake: make(chan struct{}, 1)}
	g.requiring, g.heldBack = make(chan struct{}, 1), map[feature.Feature]uint64{}
	g.inForce.Store(o.Marked)
	return g
}

// InForce returns the level that the data directory records, or 0.
func (g *Gate) InForce() uint64 { return g.inForce.Load() }

// Has reports whether the store may use a feature of a recorded level.
func (g *Gate) Has(f feature.Feature) bool { return f.In(g.InForce()) }

// Need is like Has, but also requests a missing level in the background. The cluster then loses the
// ability to downgrade, so call Need only when there is data of the feature to write.
func (g *Gate) Need(f feature.Feature) bool { return g.need(f.Level()) }

func (g *Gate) need(level uint64) bool {
	if g.InForce() >= level {
		return true
	}
	g.wanted.Or(1 << level)
	select {
	case g.wake <- struct{}{}:
	default:
	}
	return false
}

// Run requests the levels that are needed, until ctx ends.
func (g *Gate) Run(ctx context.Context) {
	var logged time.Time
	pause := backoff.Backoff{First: pauseFirst, Max: pauseLast}
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.wake:
		}
		heldBack, err := g.request(ctx)
		if heldBack == 0 {
			pause.Reset()
			continue
		}
		if pause.AtMax() && time.Since(logged) > heldBackInterval {
			g.warn(heldBack, err)
			logged = time.Now()
		}
		_ = pause.Sleep(ctx, env.Real()) // the loop checks the context
	}
}

// request asks for each wanted level, and returns the first that does not come into force, or 0.
// It begins with the lowest, because the scheduler grants exactly the level that was asked for or
// nothing: a store that asked only for level 3 would not get level 2 while level 3 is held back.
func (g *Gate) request(ctx context.Context) (heldBack uint64, err error) {
	wanted := g.wanted.Swap(0)
	for level := uint64(feature.FirstRecorded); level <= g.newest; level++ {
		if wanted&(1<<level) == 0 || g.InForce() >= level {
			continue
		}
		inForce, err := g.o.Raise(ctx, level)
		if inForce < level {
			return level, err
		}
		if err := g.adopt(min(inForce, g.newest)); err != nil {
			return level, err
		}
	}
	return 0, nil
}

func (g *Gate) warn(level uint64, err error) {
	message := "feature level is not in force"
	if !g.Has(feature.AsyncCommit) {
		message += ", so no garbage is collected and commits take two phases"
	}
	g.o.Logger.Warn(message+": upgrade the scheduler and the stores that flotilla status names", "level", level, "err", err)
}

// Adopt records a level that is in force in the cluster, and the cluster's kind unless that is empty.
func (g *Gate) Adopt(level uint64, k kind.Kind) error {
	if err := g.adopt(level); err != nil || k == "" {
		return err
	}
	return g.o.Told(k)
}

// announcedKind returns the kind to announce with a level, or "".
func (g *Gate) announcedKind(level uint64) kind.Kind {
	if g.o.Kind == nil || !feature.Keyspaces.In(level) {
		return ""
	}
	return g.o.Kind()
}

// adopt marks the data directory with a level that is in force in the cluster, and then lets the
// store use it. It ignores a lower level, which a store that has not heard of the rise may announce.
func (g *Gate) adopt(level uint64) error {
	g.marking.Lock()
	defer g.marking.Unlock()
	if level <= g.InForce() || level < feature.FirstRecorded {
		return nil
	}
	if err := g.o.Mark(level); err != nil {
		return err
	}
	g.inForce.Store(level)
	g.o.Logger.Info("feature level is in force: older releases refuse the data directory from now on", "level", level)
	return nil
}
