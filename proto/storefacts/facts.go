package storefacts

import (
	"math"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// Facts accompany a store heartbeat. A zero field is unknown.
type Facts struct {
	// Interval is the time in which the heartbeat's traffic was counted. PD's has whole seconds.
	Interval time.Duration

	// SplitBytes and SplitKeys are the size of the parts into which the store splits a region.
	SplitBytes, SplitKeys uint64

	// MaxBytes is the size above which the store splits a region.
	MaxBytes uint64
}

// Append adds f to the unknown fields of a pdpb.StoreStats. It replaces earlier facts.
func Append(b []byte, f Facts) []byte {
	fields := extpb.StoreStatsFields(b)
	fields.AddIntervalNanos(uint64(max(f.Interval, 0)))
	fields.AddSplitBytes(f.SplitBytes)
	fields.AddSplitKeys(f.SplitKeys)
	fields.AddMaxBytes(f.MaxBytes)
	return fields
}

// Of returns the facts in the unknown fields of a pdpb.StoreStats.
func Of(fields []byte) Facts {
	f := extpb.StoreStatsFields(fields)
	return Facts{
		Interval:   time.Duration(min(f.IntervalNanos(), math.MaxInt64)),
		SplitBytes: f.SplitBytes(),
		SplitKeys:  f.SplitKeys(),
		MaxBytes:   f.MaxBytes(),
	}
}
