package safepoint

import (
	"math"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
)

// Never is a timestamp that the cluster's time does not reach.
const Never = math.MaxUint64

// Forever is the time to live of a hold that does not expire.
const Forever = time.Duration(math.MaxInt64)

// Time returns the wall time of a timestamp.
func Time(ts uint64) time.Time { return base.Time(ts).UTC() }

// Timestamp returns the first timestamp of a wall time, or 0 for a time before 1970.
func Timestamp(t time.Time) uint64 { return base.ComposeTS(max(t.UnixMilli(), 0), 0) }

// before returns the timestamp d before ts, or 0.
func before(ts uint64, d time.Duration) uint64 { return ts - min(ts, base.DurationTS(d)) }

// after returns the timestamp d after ts, or Never.
func after(ts uint64, d time.Duration) uint64 {
	if d == Forever {
		return Never
	}
	return ts + min(Never-ts, base.DurationTS(d))
}

// text formats a timestamp for an error.
func text(ts uint64) string { return Time(ts).Format("2006-01-02T15:04:05.000Z") }
