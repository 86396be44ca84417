package replica

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Link says that the messages of one store do not reach another one.
type Link struct{ From, To uint64 }

// Links are the broken links between the stores that run. Raft needs both directions, so a link that
// is broken in one of them separates its two stores.
type Links struct {
	Broken []Link // ordered by From, and then by To

	separated map[Link]bool // has both directions
	running   map[uint64]*cluster.Store
}

// LinksOf derives the broken links from the reports of stores, which are sorted by id.
//
// A store that hears another one and is not heard knows the direction. A store that hears nothing
// does not know whether its own messages arrive. They count as lost, unless the other store reports
// that it hears them.
func LinksOf(now time.Time, stores []*cluster.Store) Links {
	if !slices.ContainsFunc(stores, func(s *cluster.Store) bool { return len(s.Unreachable) > 0 }) {
		return Links{}
	}

	l := Links{separated: make(map[Link]bool), running: make(map[uint64]*cluster.Store)}
	oneWay := make(map[Link]bool)
	for _, s := range stores {
		if s.Answers(now) && s.Stats != nil && !s.Stats.IsStopping {
			l.running[s.Meta.Id] = s
			for _, to := range extpb.StoreStats(s.Stats).Reach().OneWay {
				oneWay[Link{s.Meta.Id, to}] = true
			}
		}
	}

	for _, s := range stores {
		for _, to := range s.Unreachable {
			link, back := Link{s.Meta.Id, to}, Link{to, s.Meta.Id}
			if l.running[link.From] != nil && l.running[to] != nil && (oneWay[link] || !oneWay[back]) {
				l.Broken = append(l.Broken, link)
				l.separated[link], l.separated[back] = true, true
			}
		}
	}
	return l
}

// Separate reports whether the link between two stores is broken in some direction.
func (l Links) Separate(a, b uint64) bool { return l.separated[Link{a, b}] }

// Missed counts the replicas of a region from which broken links separate a store.
func (l Links) Missed(r *cluster.Region, store uint64) (n int) {
	for _, p := range r.Meta.Peers {
		if l.Separate(store, p.StoreId) {
			n++
		}
	}
	return n
}

// Leader returns the store that a region's replicas must reach. This is the leader that reported
// last, unless it has no majority and another voter has one. Such a voter will be elected.
func (l Links) Leader(r *cluster.Region) uint64 {
	reported := r.Leader.GetStoreId()
	if len(l.Broken) == 0 || l.hasMajority(r, reported) {
		return reported
	}

	fallback := reported
	for _, p := range r.Meta.Peers {
		switch {
		case p.Role == metapb.PeerRole_Learner:
		case l.hasMajority(r, p.StoreId):
			return p.StoreId
		case l.running[fallback] == nil && l.running[p.StoreId] != nil:
			fallback = p.StoreId // a store that is down has no broken links, and would hide those of others
		}
	}
	return fallback
}

func (l Links) hasMajority(r *cluster.Region, store uint64) bool {
	voters, reached := 0, 0
	for _, p := range r.Meta.Peers {
		if p.Role == metapb.PeerRole_Learner {
			continue
		}
		voters++
		if l.running[p.StoreId] != nil && !l.Separate(store, p.StoreId) {
			reached++
		}
	}
	return l.running[store] != nil && 2*reached > voters
}

// KeepConnected replaces stores by 0 until the rest all reach each other. It begins with the store
// that has the most broken links, so an isolated store costs no other one.
func (l Links) KeepConnected(stores []uint64) {
	for len(l.Broken) > 0 {
		worst, most := 0, 0
		for i, a := range stores {
			n := 0
			for _, b := range stores {
				if l.Separate(a, b) {
					n++
				}
			}
			if n > most {
				worst, most = i, n
			}
		}

		if most == 0 {
			return
		}
		stores[worst] = 0
	}
}
