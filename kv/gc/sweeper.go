package gc

import (
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Sweeper deletes one kind of garbage. Its times may have any unit.
type Sweeper interface {
	// Name returns the kind of garbage, for metrics and the log.
	Name() string

	// Point returns the time up to which garbage may be deleted, or 0 for none. A region is
	// scanned at most once for each point.
	Point(ctx context.Context) (uint64, error)

	// Now returns the present time. Rows that are written later are assumed to leave no garbage
	// before the point has reached it; if they do, that garbage waits until then.
	Now(ctx context.Context) (uint64, error)

	// Grown reports whether some regions that were swept up to one point may have new garbage at
	// a later one.
	Grown(swept []Region, since, point uint64) bool

	// Sweep deletes a region's garbage at a point, and writes nothing if there is none.
	Sweep(ctx context.Context, ref region.Ref, point uint64, p Pace) (Swept, error)
}

// regionalSweeper is a Sweeper for which some regions have points of their own.
type regionalSweeper interface {
	// RegionPoints returns these points as of the last call of Point. Each is valid only for the
	// epoch in its key, because a merge may add keys with a longer history.
	RegionPoints() map[region.Ref]uint64
}

func regionPoints(s Sweeper) map[region.Ref]uint64 {
	if regional, is := s.(regionalSweeper); is {
		return regional.RegionPoints()
	}
	return nil
}

// Swept is the result of a sweep.
type Swept struct {
	Deleted int    // rows, also after an error
	Next    uint64 // the remaining rows hold no garbage before this point; it may be Never
}

// Never is later than every point.
const Never = ^uint64(0)

// Pace limits the speed of a sweep.
type Pace interface {
	// Batch returns the number of rows that the next write should delete.
	Batch() int

	// Wait must be called before each write, and after every few thousand rows read, with the rows
	// read since the last call and about how many the write deletes. The caller must hold no
	// latch or view. After an error the sweep must return it, and write nothing more.
	Wait(ctx context.Context, read, deleting int) error
}

// Versions is the Sweeper of the old versions of transactional keys.
type Versions struct {
	KV           *txn.KV
	Engine       engine.Engine                         // as in txn.CollectOptions
	CollectPoint func(context.Context) (uint64, error) // of the scheduler
	Timestamp    func(context.Context) (uint64, error) // a new one
}

// Name implements Sweeper.
func (v Versions) Name() string { return "versions" }

// Point implements Sweeper.
func (v Versions) Point(ctx context.Context) (uint64, error) { return v.CollectPoint(ctx) }

// Now implements Sweeper.
func (v Versions) Now(ctx context.Context) (uint64, error) { return v.Timestamp(ctx) }

// Grown implements Sweeper. The point moves once in a round.
func (v Versions) Grown(_ []Region, since, point uint64) bool { return point > since }

// Sweep implements Sweeper.
func (v Versions) Sweep(ctx context.Context, ref region.Ref, point uint64, p Pace) (Swept, error) {
	c, err := v.KV.Collect(ctx, ref, point, txn.CollectOptions{Engine: v.Engine, Batch: p.Batch, Pace: p.Wait})
	return Swept{Deleted: c.Deleted, Next: c.Next}, err
}
