package request

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// CheckBegin returns an error if a range read begins outside the region. The client's
// region cache is then stale, and it would miss the rows in between. A reverse read begins
// at its upper bound. An empty bound is unbounded.
//
// client-go sends a reverse read without an upper bound to the first region, whatever its cache
// holds. That error is Invalid, because the client would repeat the read after a region error.
func CheckBegin(r *metapb.Region, begin []byte, reverse bool) error {
	if reverse && len(begin) == 0 && len(r.EndKey) > 0 {
		return Invalidf("reverse scan has no upper bound, and region %d is not the last region: give an upper bound above all keys", r.Id)
	}
	inside := region.ContainsEnd(r, begin) // a read from the region's other end finds nothing
	if len(begin) == 0 && !reverse {
		inside = len(r.StartKey) == 0
	}
	if !inside {
		return &region.KeyNotInRegion{Key: begin, Region: r}
	}
	return nil
}

// Clip cuts the range [lower, upper) to a region; an empty bound is the region's. A nil
// bound in the result is the engine's end. empty reports whether nothing is left. The
// bounds are keys as the region has them: encoded ones for transactions.
func Clip(r *metapb.Region, lower, upper []byte) (from, to []byte, empty bool) {
	from, to = lower, upper
	if bytes.Compare(from, r.StartKey) < 0 {
		from = r.StartKey
	}
	if len(r.EndKey) > 0 && (len(to) == 0 || bytes.Compare(to, r.EndKey) > 0) {
		to = r.EndKey
	}
	if len(to) > 0 && bytes.Compare(from, to) >= 0 {
		return nil, nil, true
	}
	return noneIfEmpty(from), noneIfEmpty(to), false
}

func noneIfEmpty(key []byte) []byte {
	if len(key) == 0 {
		return nil
	}
	return key
}
