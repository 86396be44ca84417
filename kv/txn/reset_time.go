package txn

import (
	"cmp"
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A range deletion leaves no versions, so a watch learns of it only from the region's reset time.
// Every read and every closed time at or above the reset time must therefore include the deletion.
// Otherwise a scan at such a time would find the keys, and a watch after it would report nothing.
//
//  1. The store sees that it leads the region, and then gets a new timestamp. That is above the reads
//     and the closed times of earlier leaders (see settler). The write is refused in any other term.
//  2. It begins a flight at that timestamp, for which later reads wait until the outcome is known.
//     The reset time is also above the reads that it has served meanwhile.

// resetTimeout bounds the wait for the timestamp, during which writes to the range may have to wait.
const resetTimeout = 3 * time.Second

// beginReset returns the flight for the deletion of some user keys, and the reset time to record.
// REQUIRES: the caller has seen the term in which it will write.
func (kv *KV) beginReset(ctx context.Context, r *metapb.Region, users engine.Range) (f *flight, resetTime uint64, err error) {
	defer phase.From(ctx).Enter(phase.Scheduler).Resume()
	asking, cancel := env.WithTimeout(ctx, kv.env, resetTimeout)
	defer cancel()
	var now uint64
	if kv.times.now != nil {
		if now, err = kv.times.now(asking); err != nil {
			var busy error = &region.Busy{Region: r.Id, Reason: "cannot delete a range while the scheduler does not respond"}
			return nil, 0, cmp.Or(ctx.Err(), busy)
		}
	}
	f, resetTime = kv.flights.beginDeletion(r, users, now)
	return f, resetTime, nil
}

// deletedAfter returns the time of the last range deletion that may have taken rows of the encoded
// range [from, to) from a view, or 0 if that is not after some time.
func (kv *KV) deletedAfter(view backend.Snapshot, from, to []byte, after uint64) uint64 {
	var last uint64
	switch rows := view.(type) {
	case interface {
		DeletedAfter(key []byte, after uint64) (uint64, []byte)
	}:
		for key, more := from, true; more; {
			at, end := rows.DeletedAfter(key, after)
			last, key = max(last, at), end
			more = len(end) > 0 && (engine.Range{From: from, To: to}).Contains(end)
		}
	case interface{ ResetTime() uint64 }:
		last = rows.ResetTime()
	}

	if last <= after {
		return 0
	}
	return last
}
