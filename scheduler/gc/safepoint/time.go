package safepoint

import (
	"math"
	"time"
)

// logicalBits is the size of a timestamp's counter. The bits above it are milliseconds.
const logicalBits = 18

// Never is a timestamp that the cluster's time does not reach.
const Never = math.MaxUint64

// Forever is the time to live of a hold that does not expire.
const Forever = time.Duration(math.MaxInt64)

// Time returns the wall time of a timestamp.
func Time(ts uint64) time.Time { return time.UnixMilli(int64(ts >> logicalBits)).UTC() }

// Timestamp returns the first timestamp of a wall time, or 0 for a time before 1970.
func Timestamp(t time.Time) uint64 { return uint64(max(t.UnixMilli(), 0)) << logicalBits }

// before returns the timestamp d before ts, or 0.
func before(ts uint64, d time.Duration) uint64 { return ts - min(ts, span(d)) }

// after returns the timestamp d after ts, or Never.
func after(ts uint64, d time.Duration) uint64 {
	if d == Forever {
		return Never
	}
	return ts + min(Never-ts, span(d))
}

func span(d time.Duration) uint64 { return uint64(d.Milliseconds()) << logicalBits }

// text formats a timestamp for an error.
func text(ts uint64) string { return Time(ts).Format("2006-01-02T15:04:05.000Z") }
