package waitgraph

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/waitpb"
)

const (
	// Expiry is how long the edges of a store outlive its last report.
	Expiry = time.Second

	// MostEdges is the most requests that may wait on one store.
	MostEdges = 16 << 10

	// MostSuspects limits the edges of all cycles that are being confirmed or ended, and so the keys
	// in a message. Further cycles wait for their turn. A longer ring is not reported.
	MostSuspects = 1024
)

// Graph holds the waits of all stores. The zero value is empty. It is not safe for concurrent use.
type Graph struct {
	stores    []*store // that have edges
	cycles    []*cycle // no two share an edge
	suspects  int      // edges of the cycles
	lastCycle uint64
}

// store is the last report of a store.
type store struct {
	id       uint64
	reported time.Time
	edges    []*edge
	byID     map[uint64]*edge
}

type edge struct {
	store, id      uint64
	waiter, holder uint64
	began          time.Time

	gone      bool
	cycle     *cycle               // nil unless it is a suspect
	confirmed *waitpb.Confirmation // for that cycle
}

// cycle is a suspected deadlock. Each holder is the next waiter, and the victim is last.
type cycle struct {
	id    uint64
	edges []*edge
}

// Report replaces the edges of a store, and returns what that store has to do.
func (g *Graph) Report(now time.Time, r *waitpb.Report) *waitpb.Reply {
	added := g.replace(now, r)
	if dropped := g.dropBroken(); added || dropped {
		g.search(now)
	}
	reply := new(waitpb.Reply)
	for _, c := range g.cycles {
		c.instruct(now, r.StoreId, reply)
	}
	return reply
}

// replace takes a report in and forgets silent stores. It reports whether an edge is new.
func (g *Graph) replace(now time.Time, r *waitpb.Report) (added bool) {
	var known map[uint64]*edge
	g.stores = slices.DeleteFunc(g.stores, func(s *store) bool {
		expired := now.Sub(s.reported) > Expiry
		if !expired && s.id != r.StoreId {
			return false
		}
		for _, e := range s.edges {
			e.gone = true
		}
		if !expired {
			known = s.byID
		}
		return true
	})
	s := &store{id: r.StoreId, reported: now, byID: make(map[uint64]*edge, len(r.Edges))}
	for _, listed := range r.Edges {
		if listed.Waiter == listed.Holder || s.byID[listed.Id] != nil {
			continue
		}
		e := known[listed.Id]
		if e == nil || e.waiter != listed.Waiter || e.holder != listed.Holder {
			began := now.Add(-time.Duration(listed.WaitedMicros) * time.Microsecond)
			e, added = &edge{store: s.id, id: listed.Id, waiter: listed.Waiter, holder: listed.Holder, began: began}, true
		}
		e.gone = false
		s.edges, s.byID[e.id] = append(s.edges, e), e
	}
	for _, c := range r.Confirmations {
		if e := s.byID[c.Question.GetEdge()]; e != nil && e.cycle != nil && e.cycle.id == c.Question.GetCycle() {
			e.confirmed = c
		}
	}
	if len(s.edges) > 0 {
		g.stores = append(g.stores, s)
	}
	return added
}

// dropBroken forgets the cycles that have lost an edge, and reports whether there was one.
func (g *Graph) dropBroken() bool {
	before := len(g.cycles)
	g.cycles = slices.DeleteFunc(g.cycles, func(c *cycle) bool {
		if !slices.ContainsFunc(c.edges, func(e *edge) bool { return e.gone }) {
			return false
		}
		for _, e := range c.edges {
			e.cycle, e.confirmed = nil, nil
		}
		g.suspects -= len(c.edges)
		return true
	})
	return len(g.cycles) < before
}

// suspect records a cycle, unless it shares an edge with another or exceeds the limit.
func (g *Graph) suspect(now time.Time, ring []*edge) {
	if g.suspects+len(ring) > MostSuspects || slices.ContainsFunc(ring, func(e *edge) bool { return e.cycle != nil }) {
		return
	}
	victim := 0
	for i, e := range ring {
		if v := ring[victim]; e.began.After(v.began) || e.began.Equal(v.began) && e.waiter > v.waiter {
			victim = i
		}
	}
	// The clock keeps the id apart from those of an earlier detector.
	g.lastCycle = max(g.lastCycle+1, uint64(now.UnixNano()))
	c := &cycle{id: g.lastCycle, edges: slices.Concat(ring[victim+1:], ring[:victim+1])}
	for _, e := range c.edges {
		e.cycle = c
	}
	g.cycles, g.suspects = append(g.cycles, c), g.suspects+len(ring)
}

// instruct adds a store's part in the cycle to its reply. The reply may be lost, so later ones
// repeat it.
func (c *cycle) instruct(now time.Time, store uint64, reply *waitpb.Reply) {
	certain := true
	for _, e := range c.edges {
		if e.confirmed == nil && e.store == store {
			reply.Questions = append(reply.Questions, &waitpb.Question{Cycle: c.id, Edge: e.id})
		}
		certain = certain && e.confirmed != nil
	}
	victim := c.edges[len(c.edges)-1]
	if !certain || victim.store != store {
		return
	}
	d := &waitpb.Deadlock{Edge: victim.id}
	for _, e := range c.edges {
		d.Chain = append(d.Chain, &waitpb.Wait{
			Waiter: e.waiter, Holder: e.holder, Key: e.confirmed.Key, Tag: e.confirmed.Tag, WaitedMicros: now.Sub(e.began).Microseconds(),
		})
	}
	reply.Deadlocks = append(reply.Deadlocks, d)
}
