package topology

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/btree"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// An old view of the regions can take as much memory as the model, because heartbeats soon replace
// every region. These limits bound the views that watchers keep, however slowly they read.
const (
	maxViews   = 4
	maxViewAge = 2 * time.Minute
)

// snapshot is the topology at one revision.
type snapshot struct {
	revision uint64
	objects  *btree.BTreeG[object]

	// Only for a snapshot with regions, which watchers share.
	view    atomic.Pointer[cluster.View] // nil once it is withdrawn
	taken   time.Time
	readers int // guarded by snapshots.mu
}

// snapshots holds the snapshots with regions that are being sent.
type snapshots struct {
	mu   sync.Mutex
	held []*snapshot // oldest first
}

// acquire returns a snapshot with regions, of at least a revision. It is of the newest revision
// unless maxViews are in use. The caller must release it.
func (s *snapshots) acquire(f *Feed, atLeast uint64) *snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.held); n > 0 {
		newest := s.held[n-1]
		usable := newest.revision >= atLeast && f.ring.continues(newest.revision, allKinds)
		if newest.revision == f.Revision() || n == maxViews && usable {
			newest.readers++
			return newest
		}
	}
	if len(s.held) == maxViews {
		s.withdraw(s.held[0])
	}
	taken := &snapshot{readers: 1}
	f.model.WithView(func(v *cluster.View) {
		taken.objects, taken.revision = f.copyObjects()
		taken.view.Store(v)
		taken.taken = v.Now
	})
	s.held = append(s.held, taken)
	return taken
}

func (s *snapshots) release(x *snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x.readers--; x.readers == 0 {
		s.withdraw(x)
	}
}

// expire withdraws the snapshots that are too old.
func (s *snapshots) expire(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.held) > 0 && now.Sub(s.held[0].taken) > maxViewAge {
		s.withdraw(s.held[0])
	}
}

// withdraw frees a snapshot's view. Its readers begin again. REQUIRES: s.mu.
func (s *snapshots) withdraw(x *snapshot) {
	x.view.Store(nil)
	s.held = slices.DeleteFunc(s.held, func(y *snapshot) bool { return y == x })
}

// pager is a position in a snapshot: first come the other objects, then the regions by key.
type pager struct {
	*snapshot
	withRegions bool

	nextObject object // its kind and id
	nextKey    []byte
}

// page returns the next objects of some kinds, and whether they are the last. It reports false if
// the snapshot was withdrawn.
func (p *pager) page(kinds kindSet, maxBytes int, mask *keyspace.Mask) (found []*change, last, ok bool) {
	bytes := 0
	add := func(o object) (more bool) {
		found, bytes = append(found, &change{object: o, revision: p.revision}), bytes+o.size
		return bytes < maxBytes
	}
	p.objects.AscendGreaterOrEqual(p.nextObject, func(o object) bool {
		p.nextObject = object{kind: o.kind, id: o.id + 1}
		return !kinds.has(o.kind) || add(o)
	})
	if bytes >= maxBytes || !p.withRegions {
		return found, bytes < maxBytes, true
	}
	v := p.view.Load()
	if v == nil {
		return nil, false, false
	}
	for limit := maxBytes/overhead + 1; ; { // more than fit, unless some are left out
		regions := v.Scan(p.nextKey, nil, limit)
		for _, r := range regions {
			p.nextKey = r.Meta.EndKey
			if !hasSecret(r, mask) && !add(regionObject(r.ID(), r)) {
				return found, len(p.nextKey) == 0, true
			}
		}
		if len(regions) < limit || len(p.nextKey) == 0 {
			return found, true, true
		}
	}
}
