package extpb

import (
	"math"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// PageLimit converts a request's page_bytes to an int that cannot overflow. 0 means no limit.
func PageLimit(pageBytes uint64) int { return int(min(pageBytes, math.MaxInt32)) }

// SetTTLs adds the seconds that each pair of a response has left at the Unix time now.
func SetTTLs(r *kvrpcpb.RawScanResponse, seconds []uint64, now uint64) {
	f := RawScanResponse(r)
	f.AddTTLs(seconds)
	f.AddTTLsAt(now)
}

// TTLs returns what SetTTLs has added, and reports whether there is a number for each pair.
func TTLs(r *kvrpcpb.RawScanResponse) (seconds []uint64, now uint64, ok bool) {
	f := RawScanResponse(r)
	seconds = f.TTLs().Exactly(len(r.Kvs))
	return seconds, f.TTLsAt(), f.HasTTLsAt() && len(seconds) == len(r.Kvs)
}
