package topology

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Revisions grow across terms. A term counts from the stored bound or from the present time in
// microseconds, whichever is larger, and keeps the bound ahead of its count. The time orders the
// revisions of terms whose bound is lost. It stays below 2^53, which JavaScript reads exactly,
// until the year 2255.

// reserved is how far a term moves the bound ahead. It does so again when half is used, which
// leaves more revisions than a leader can use before its lease ends without a write.
const reserved = 10_000_000

// AfterLoss returns the bound for a cluster whose scheduler was lost. The lost one was ahead of the
// time by ten seconds for each change of leader in quick succession, and by its clock's error.
func AfterLoss(now time.Time) uint64 { return microseconds(now.Add(time.Hour)) }

func microseconds(t time.Time) uint64 { return uint64(max(t.UnixMicro(), 1)) }

// firstRevision returns the revision at which a term begins, and its reservation.
func firstRevision(ctx context.Context, kv storage.KV, now time.Time) (uint64, *storage.Bound, error) {
	bound, err := storage.OpenBound(ctx, kv, storage.RevisionPath)
	if err != nil {
		return 0, nil, err
	}
	first := max(bound.Value(), microseconds(now))
	return first, bound, bound.Raise(ctx, first+reserved)
}

// reserve moves the bound ahead if that is due.
func (f *Feed) reserve(ctx context.Context) error {
	if head := f.Revision(); head+reserved/2 > f.bound.Value() {
		return f.bound.Raise(ctx, head+reserved)
	}
	return nil
}
