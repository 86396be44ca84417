package storefacts

import (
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
	fields.AddFacts(extpb.Facts(f))
	return fields
}

// Of returns the facts in the unknown fields of a pdpb.StoreStats.
func Of(fields []byte) Facts {
	return Facts((*extpb.StoreStatsFields)(&fields).Facts())
}
