package access

import (
	"bytes"
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Mask returns what must be hidden from the caller of a request. A gateway gets all bounds, because
// it routes the requests of all users, and passes no bound on to them.
func (p *Port) Mask(ctx context.Context) *keyspace.Mask {
	who := caller.From(ctx)
	if !p.Guard.Restricts(who) || p.FromGateway(ctx) {
		return nil
	}
	return p.Guard.Index().Mask(who)
}

// Regions finds the regions by which a client routes its requests. The methods are those of
// cluster.Cluster.
type Regions interface {
	Region(id uint64) *cluster.Region
	RegionAt(key []byte) *cluster.Region
	RegionBefore(key []byte) *cluster.Region
	Scan(start, end []byte, limit int) []*cluster.Region
}

// Regions returns the regions of c as the caller of a request may know them.
func (p *Port) Regions(ctx context.Context, c *cluster.Cluster) Regions {
	mask := p.Mask(ctx)
	if mask == nil {
		return c
	}

	// A store of release 0.6.0 would never serve a placeholder, and itself tells anyone its bounds.
	now := p.Env.Now()
	if slices.ContainsFunc(c.Stores(), func(s *cluster.Store) bool {
		health := s.Health(now)
		return s.Registered() && health != cluster.Down && health != cluster.Tombstone && !extpb.Store(s.Meta).ServesPlaceholders()
	}) {
		return c
	}
	return maskedRegions{c, mask}
}

// maskedRegions has one region for each hidden range, whichever of its keys is asked for. That is a
// placeholder, unless a true region covers the range. All other regions are the true ones. They are
// narrowed if they reach into a hidden range, as they can until the scheduler has split them.
type maskedRegions struct {
	all  Regions
	mask *keyspace.Mask
}

func (m maskedRegions) Region(id uint64) *cluster.Region {
	if placeholder := m.mask.PlaceholderByID(id); placeholder != nil {
		return m.RegionAt(placeholder.StartKey)
	}
	return m.narrow(m.all.Region(id))
}

func (m maskedRegions) RegionAt(key []byte) *cluster.Region {
	start, end, hidden := m.mask.Hidden(key)
	if !hidden {
		return m.narrow(m.all.RegionAt(key))
	}

	first := m.all.RegionAt(start)
	if first == nil || !endsBefore(first.Meta.EndKey, end) {
		return m.narrow(first)
	}
	placeholder := m.mask.Placeholder(start)
	placeholder.Peers = first.Meta.Peers
	return withMeta(first, placeholder)
}

func (m maskedRegions) RegionBefore(key []byte) *cluster.Region {
	r := m.RegionAt(key)
	if r == nil || len(r.Meta.StartKey) == 0 {
		return nil
	}

	bound := r.Meta.StartKey
	if start, hidden := m.mask.HiddenBefore(bound); hidden {
		return m.RegionAt(start)
	}
	if crossing := m.all.RegionAt(bound); crossing != nil && bytes.Compare(crossing.Meta.StartKey, bound) < 0 {
		return m.narrow(crossing)
	}
	return m.narrow(m.all.RegionBefore(bound))
}

func (m maskedRegions) Scan(start, end []byte, limit int) (found []*cluster.Region) {
	for key := start; len(end) == 0 || bytes.Compare(key, end) < 0; {
		if r := m.RegionAt(key); r != nil {
			// The model may change during the scan. A merged region replaces its parts.
			for len(found) > 0 && bytes.Compare(r.Meta.StartKey, found[len(found)-1].Meta.EndKey) < 0 {
				found = found[:len(found)-1]
			}
			found, key = append(found, r), r.Meta.EndKey
		} else {
			key = m.afterGap(key)
		}

		if len(key) == 0 || limit > 0 && len(found) == limit {
			break
		}
	}
	return found
}

// afterGap returns the next key that may have a region, or nil, for a key that has none.
func (m maskedRegions) afterGap(key []byte) []byte {
	if _, end, hidden := m.mask.Hidden(key); hidden {
		return end
	}

	for _, r := range m.all.Scan(key, nil, 2) { // the gap may have been filled since
		if next, _ := m.mask.Widen(r.Meta.StartKey, nil); bytes.Compare(next, key) > 0 {
			return next
		}
	}
	return nil
}

// narrow returns nil for nil, and for a region of which only hidden keys would be left.
func (m maskedRegions) narrow(r *cluster.Region) *cluster.Region {
	if r == nil || !m.mask.IsSecret(r.Meta.StartKey) && !m.mask.IsSecret(r.Meta.EndKey) {
		return r
	}

	meta := *r.Meta
	var left bool
	if meta.StartKey, meta.EndKey, left = m.mask.Narrow(meta.StartKey, meta.EndKey); !left {
		return nil
	}
	return withMeta(r, &meta)
}

func withMeta(r *cluster.Region, meta *metapb.Region) *cluster.Region {
	changed := *r
	changed.Meta = meta
	return &changed
}

// endsBefore compares two ends of ranges, which are unbounded if they are empty.
func endsBefore(a, b []byte) bool { return len(a) > 0 && (len(b) == 0 || bytes.Compare(a, b) < 0) }
