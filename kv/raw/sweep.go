package raw

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Sweeper deletes expired values from the regions that a store leads. It belongs to one task.
//
// It reads the store's engine directly, which wakes no region, and takes no latch. What it reads
// may therefore be outdated. That is safe, because each replica deletes a row only if it still has
// the expiry that the sweeper saw.
type Sweeper struct {
	Backend  backend.Backend
	Engine   engine.Engine // that of Backend
	Expiries *Expiries     // follows Engine
	Env      env.Env       // its clock decides expiry, as in Options

	// ClusterTime returns the scheduler's time.
	ClusterTime func(context.Context) (time.Time, error)
}

// Pace limits the speed of a sweep.
type Pace interface {
	// Batch returns the number of rows that the next write should delete.
	Batch() int

	// Wait is called before each write and between reads, with the rows read since the last call
	// and those that the write deletes. A long row counts once for each KiB. Its error ends the sweep.
	Wait(ctx context.Context, read, deleting int) error
}

const (
	stepRows  = 4096      // read from one view
	rowBytes  = 1 << 10   // count as one row
	stepBytes = 256 << 10 // of the keys in one write

	// After a sweep a region rests for a second per restRows rows that remain, and at most for
	// longestRest seconds. Otherwise a trickle of expiries would keep a large region under scan.
	restRows    = 1000
	longestRest = 600
)

// Point returns the Unix second up to which values may be deleted, or 0 if none of the regions
// can hold such a value. A value must have expired by the store's clock and by the scheduler's:
// a clock that is ahead hides values for a while, but must not destroy them.
func (s *Sweeper) Point(ctx context.Context, regions []*metapb.Region) (uint64, error) {
	own := clockAt(s.Env.Now())
	if !slices.ContainsFunc(regions, func(r *metapb.Region) bool { return s.Expiries.Due(r.StartKey, r.EndKey, uint64(own)) }) {
		return 0, nil
	}
	agreed, err := s.ClusterTime(ctx)
	if err != nil {
		return 0, err
	}
	return uint64(min(own, clockAt(agreed))), nil
}

// Sweep deletes the values of region r that have expired at a result of Point, and returns their
// number. It reads nothing if there can be none, and writes nothing if there is none. After an error
// a later call deletes the rest.
func (s *Sweeper) Sweep(ctx context.Context, ref region.Ref, r *metapb.Region, point uint64, p Pace) (deleted int, err error) {
	if !s.Expiries.Due(r.StartKey, r.EndKey, point) {
		return 0, nil
	}
	s.Expiries.forget(r.StartKey, r.EndKey)
	w := &sweep{Sweeper: s, point: clock(point), from: r.StartKey, to: r.EndKey, earliest: never}
	err = w.run(ctx, ref, p)
	switch {
	case err == nil:
		s.Expiries.lower(r.StartKey, r.EndKey, w.earliest, point+min(w.kept/restRows, longestRest))
	case errors.As(err, new(*engine.Corrupt)): // the next sweep would get no further
		s.Expiries.lower(r.StartKey, r.EndKey, unknown, point+longestRest)
	default:
		s.Expiries.lower(r.StartKey, r.EndKey, unknown, 0)
	}
	return w.deleted, err
}

// sweep is one call of Sweep.
type sweep struct {
	*Sweeper
	point    clock
	from, to []byte // the keys that are still to be read
	ended    bool
	deleted  int // rows, including those that a write has replaced just in time

	earliest uint64 // expiry among the rows that remain
	kept     uint64 // their number, counted as for Pace
}

func (w *sweep) run(ctx context.Context, ref region.Ref, p Pace) error {
	for !w.ended {
		expired, read, err := w.read(ctx, p.Batch())
		if err == nil {
			err = p.Wait(ctx, read, len(expired))
		}
		if err == nil && len(expired) > 0 {
			err = w.Backend.Write(ctx, ref, &backend.Write{Unchanged: expired})
		}
		if err != nil {
			return err
		}
		w.deleted += len(expired)
	}
	return nil
}

// read continues until it has found limit expired rows, or has done a step's work. It returns
// their conditional deletes.
func (w *sweep) read(ctx context.Context, limit int) (expired []engine.Op, read int, err error) {
	view := w.Engine.Snapshot()
	defer view.Close()
	rows := view.Iterator(engine.Raw, engine.IterOptions{Lower: w.from, Upper: w.to, Stop: ctx.Err})
	defer func() { _ = rows.Close() }() // Err has reported its errors
	size := 0
	for ok := rows.First(); ok; ok = rows.Next() {
		if len(expired) >= max(limit, 1) || read >= stepRows || size >= stepBytes {
			w.from = bytes.Clone(rows.Key())
			return expired, read, nil
		}
		stored, err := rows.Value()
		if err != nil {
			return nil, 0, err
		}
		weight := 1 + len(stored)/rowBytes
		read += weight
		if expiry := expiryOf(stored); w.point.expired(expiry) {
			expired = append(expired, engine.Op{CF: engine.Raw, Key: bytes.Clone(rows.Key()), Value: bytes.Clone(stored[:expiringHead])})
			size += len(rows.Key()) + expiringHead
		} else {
			w.earliest, w.kept = min(w.earliest, expiry), w.kept+uint64(weight)
		}
	}
	w.ended = true
	return expired, read, rows.Err()
}
