package lifecycle

import (
	"bytes"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
)

// A fence changes the epoch of every region in some ranges, so that no earlier request can be
// applied. It holds the bounds that it has chosen. Comparing epochs would not do, because a change
// that is reported late may have happened before the fence began.
type fence map[string]bool

// advance returns the bounds at which regions must still be split.
func (f fence) advance(w *World, ranges []keyspace.Range) (splits [][]byte, done bool) {
	regions, covered := w.regions(ranges)
	if !covered || len(w.missingBounds(ranges)) > 0 {
		return nil, false
	}
	for _, r := range regions {
		if f[string(r.Meta.StartKey)] || f[string(r.Meta.EndKey)] {
			continue
		}
		if bound := boundInside(w.Index, r.Meta); bound != nil {
			f[string(bound)], splits = true, append(splits, bound)
		}
	}
	return splits, len(splits) == 0
}

// boundInside returns a bound that splits a region, if possible one that a keyspace needs anyway. It
// returns nil for a region that has room for only one key. REQUIRES: the region has an end.
func boundInside(x *keyspace.Index, r *metapb.Region) []byte {
	inside := func(bound []byte) bool {
		return bytes.Compare(r.StartKey, bound) < 0 && bytes.Compare(bound, r.EndKey) < 0
	}
	if i := slices.IndexFunc(x.Bounds(), inside); i >= 0 {
		return x.Bounds()[i]
	}
	start, end := r.StartKey, r.EndKey
	if x.Kind == kind.Transactional {
		start, _ = mvcc.DecodeKey(start)
		end, _ = mvcc.DecodeKey(end)
	}
	// A key that ends in a byte above zero leaves room for the next fence on both sides.
	for zeros := range len(end) + 1 {
		if bound := x.Bound(slices.Concat(start, make([]byte, zeros), []byte{0x80})); inside(bound) {
			return bound
		}
	}
	if bound := x.Bound(base.NextKey(start)); inside(bound) {
		return bound
	}
	return nil
}
