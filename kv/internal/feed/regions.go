package feed

import (
	"bytes"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/closedtime"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// regions finds the store's replicas by key. Its answers may be a step old.
type regions struct {
	replicas closedtime.Replicas

	mu     sync.Mutex
	sorted []*metapb.Region
	at     time.Time
}

// from returns the region that has a key, or else the next one, or nil.
func (s *regions) from(key []byte, now time.Time) *metapb.Region {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.search(key)
	if current, _ := s.replicas.Progress(r.GetId()); r != nil && current.Region == r && current.Applied != 0 && region.Contains(r, key) {
		return r
	}
	if now.Sub(s.at).Abs() >= busyStep {
		s.sorted, s.at = s.sorted[:0], now
		for p := range s.replicas.AllProgress() {
			if p.Applied != 0 { // not the source of a merge, which its target may overlap
				s.sorted = append(s.sorted, p.Region)
			}
		}
		slices.SortFunc(s.sorted, func(a, b *metapb.Region) int { return bytes.Compare(a.StartKey, b.StartKey) })
	}
	return s.search(key)
}

func (s *regions) search(key []byte) *metapb.Region {
	if i := sort.Search(len(s.sorted), func(i int) bool { return before(key, s.sorted[i].EndKey) }); i < len(s.sorted) {
		return s.sorted[i]
	}
	return nil
}

// replica returns the replica that has all keys of a part.
func (f *Feed) replica(p *part) (r closedtime.Replica, found bool) {
	r, found = f.o.Closed.Replica(p.region)
	return r, found && region.Contains(r.Region, p.from) && region.ContainsEnd(r.Region, p.to)
}

// locate divides the parts at the bounds of the store's replicas, and gives each its region.
func (w *Watch) locate(now time.Time) error {
	for i := 0; i < len(w.parts); i++ {
		p := w.parts[i]
		if r, found := w.feed.replica(p); found && r.Applied != 0 {
			continue
		}
		r := w.feed.regions.from(p.from, now)
		if r == nil {
			continue
		}
		bound, inside := r.StartKey, region.Contains(r, p.from)
		if inside {
			bound = r.EndKey
		}
		if len(bound) > 0 && before(bound, p.to) {
			left, right := p.halves(bound)
			if err := w.charge(left.size() + right.size() - p.size()); err != nil {
				return err
			}
			w.feed.o.Notes.replace(p, left, right)
			w.parts, p = slices.Replace(w.parts, i, i+1, left, right), left
		}
		if inside {
			p.region = r.Id
		}
	}
	return nil
}

// joinParts makes one part of neighbours that are in the same region and have come equally far.
func (w *Watch) joinParts() {
	live := func(p *part) bool { return p.pass.upTo == 0 && !p.needsScan() && !p.scanned }
	var last *part
	w.parts = slices.DeleteFunc(w.parts, func(p *part) bool {
		if last == nil || last.region != p.region || last.mark != p.mark || !live(last) || !live(p) || !bytes.Equal(last.to, p.from) || !w.located(last, p) {
			last = p
			return false
		}
		both := last.size() + p.size()
		w.feed.o.Notes.absorb(last, p)
		_ = w.charge(last.size() - both) // only growth fails
		return true
	})
}

// located reports whether a region still has all keys of two parts that name it.
func (w *Watch) located(first, second *part) bool {
	r, found := w.feed.replica(first)
	return found && region.ContainsEnd(r.Region, second.to)
}
