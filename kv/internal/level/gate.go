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

	// A store warns that its level is held back after heldBackDelay, in which the other servers of a
	// stopped cluster may still be starting, and then every heldBackInterval.
	heldBackDelay, heldBackInterval = 10 * time.Second, time.Minute
)

// Options configure a Gate.
type Options struct {
	// Marked is the level that the data directory records, or 0.
	Marked uint64

	// Mark records a higher level in the data directory, durably. An error must end the store.
	Mark func(level uint64) error

	// Raise asks the scheduler for a level, and returns the level in force.
	Raise func(ctx context.Context, wanted uint64) (inForce uint64, err error)

	// Kind returns the cluster's kind as the store knows it, and Told records what others know. The
	// kind is announced with the level, because a raw row may belong to a keyspace of either cluster.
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
	atFloor chan struct{} // closed when inForce has reached feature.Floor
}

// New returns a Gate.
func New(o Options) *Gate {
	g := &Gate{o: o, newest: feature.Newest, atFloor: make(chan struct{})}
	g.setInForce(o.Marked)
	return g
}

// InForce returns the level that the data directory records, or 0.
func (g *Gate) InForce() uint64 { return g.inForce.Load() }

// AtFloor reports whether feature.Floor is in force.
func (g *Gate) AtFloor() bool { return g.InForce() >= feature.Floor }

// AwaitFloor returns when feature.Floor is in force, or ctx has ended.
func (g *Gate) AwaitFloor(ctx context.Context) {
	select {
	case <-g.atFloor:
	case <-ctx.Done():
	}
}

// Reach asks the scheduler for a level until it is in force. It fails only if ctx ends, or if the
// directory cannot be marked. The releases below that level can no longer run the cluster afterwards.
func (g *Gate) Reach(ctx context.Context, level uint64) error {
	pause := backoff.Backoff{First: pauseFirst, Max: pauseLast}
	warnAt := time.Now().Add(heldBackDelay)
	for g.InForce() < level {
		inForce, err := g.o.Raise(ctx, level)
		if inForce >= level {
			return g.adopt(min(inForce, g.newest))
		}

		if now := time.Now(); now.After(warnAt) && ctx.Err() == nil {
			g.warn(level, err)
			warnAt = now.Add(heldBackInterval)
		}
		if err := pause.Sleep(ctx, env.Real()); err != nil {
			return err
		}
	}
	return nil
}

// BelowFloor says why a store serves no clients. A scheduler of 0.6.0 also waits for a store that
// has been down since an earlier release.
const BelowFloor = "the store serves no clients until the scheduler has raised the feature level to 8. " +
	"If this lasts, a scheduler or a store that flotilla status names " + feature.TooOld + "; remove such a store if it is lost. " +
	"A scheduler that replaces a lost one first waits for all regions, so run flotilla recover quorum if a region has lost its majority"

func (g *Gate) warn(level uint64, err error) {
	message := "feature level is not in force: upgrade the schedulers and the stores that flotilla status names"
	if !g.AtFloor() {
		message = BelowFloor
	}
	g.o.Logger.Warn(message, "level", level, "err", err)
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
	if g.o.Kind == nil || level == 0 {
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
	g.setInForce(level)
	g.o.Logger.Info("feature level is in force: older releases refuse the data directory from now on", "level", level)
	return nil
}

// setInForce publishes a level that the directory records. REQUIRES: g.marking, except in New.
func (g *Gate) setInForce(level uint64) {
	if before := g.inForce.Swap(level); before < feature.Floor && level >= feature.Floor {
		close(g.atFloor)
	}
}
