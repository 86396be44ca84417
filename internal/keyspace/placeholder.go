package keyspace

import (
	"fmt"
	"hash/fnv"

	"github.com/pingcap/kvproto/pkg/metapb"
)

// TiKV's clients need a region for every key, also for keys that they may not read: client-go's
// garbage collection visits them all. The scheduler therefore gives a user one placeholder region
// for all regions of a hidden range. A store responds to a request for a placeholder as it would in
// any region of the range, with a rejection or with an empty result.
//
// No replica has a placeholder's id, so no request for it can reach data. The id names the range by
// its number and a hash of its bounds. As soon as the range has other bounds, or the user may read
// it, stores report that they have no such region, and the client asks the scheduler again.
const (
	placeholderBit = 1 << 62 // of the id; Java's ids are signed
	hashBits       = 40

	// placeholderVersion lets a placeholder replace the regions that a client has cached before it
	// lost its permission. client-go would otherwise discard the placeholder as stale.
	placeholderVersion = 1 << 40
)

// IsPlaceholder reports whether a region's id is that of a placeholder.
func IsPlaceholder(id uint64) bool { return id&placeholderBit != 0 }

// Placeholder returns the placeholder for the hidden range that contains a bound. It has no peers.
func (m *Mask) Placeholder(bound []byte) *metapb.Region { return m.placeholder(m.x.spanOfBound(bound)) }

// PlaceholderByID returns nil unless an id names a range that is hidden now.
func (m *Mask) PlaceholderByID(id uint64) *metapb.Region {
	span := (id &^ placeholderBit) >> hashBits
	if m == nil || !IsPlaceholder(id) || span >= uint64(len(m.x.spans)) || !m.hides(int(span)) {
		return nil
	}
	if r := m.placeholder(int(span)); r.Id == id {
		return r
	}
	return nil
}

func (m *Mask) placeholder(span int) *metapb.Region {
	start, end := m.x.boundsOf(span)
	hash := fnv.New64a()
	fmt.Fprintf(hash, "%x %x", start, end)

	return &metapb.Region{
		Id:       placeholderBit | uint64(span)<<hashBits | hash.Sum64()&(1<<hashBits-1),
		StartKey: start, EndKey: end,
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: placeholderVersion},
	}
}
