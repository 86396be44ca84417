package extpb

import (
	"math"
	"time"
)

// SetStaged adds a value only if it differs from the current one. It does not write to shared
// memory.
func (f *StoreFields) SetStaged(staged bool) {
	if f.Staged() != staged {
		Unshare(f).AddStaged(staged)
	}
}

// Facts has the fields of the released type storefacts.Facts, which explains them.
type Facts struct {
	Interval                        time.Duration
	SplitBytes, SplitKeys, MaxBytes uint64
}

// AddFacts adds all fields of v, so it overrides earlier facts.
func (f *StoreStatsFields) AddFacts(v Facts) {
	f.AddIntervalNanos(uint64(max(v.Interval, 0)))
	f.AddSplitBytes(v.SplitBytes)
	f.AddSplitKeys(v.SplitKeys)
	f.AddMaxBytes(v.MaxBytes)
}

// Facts returns the facts in a heartbeat.
func (f *StoreStatsFields) Facts() Facts {
	return Facts{
		Interval:   time.Duration(min(f.IntervalNanos(), math.MaxInt64)),
		SplitBytes: f.SplitBytes(),
		SplitKeys:  f.SplitKeys(),
		MaxBytes:   f.MaxBytes(),
	}
}
