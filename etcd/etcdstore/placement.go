package etcdstore

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

const (
	// placementWrites is the number of writes in a tick from which the sequencer's place matters.
	placementWrites = 10

	// settledTerm is the shortest term that ends for a better place although that has a cost.
	settledTerm = time.Minute
)

// placement moves the role of sequencer to where writes take the fewest steps.
type placement struct {
	*Store
	lastChoice member
}

// candidate is a Store with the number of writes that its clients have sent recently.
type candidate struct {
	member
	writes int64
	unfit  bool
}

// isUnfit reports whether the Store is stopping, or may lack the link to one of the stores.
func (s *Store) isUnfit() bool { return s.resigned.Load() || s.readFailed.elapsed() < settledTerm }

// successor returns a subscriber that has been a better sequencer for two ticks in a row.
func (p *placement) successor(ctx context.Context, t term) (_ member, found bool) {
	candidates := []candidate{{t.member, p.ownWrites.Swap(0), p.isUnfit()}}
	for _, sub := range p.listSubscribers() {
		candidates = append(candidates, candidate{sub.member, sub.writes.Swap(0), time.Now().Before(sub.unfitUntil)})
	}

	// A new term prolongs the leases in memory, and its sequencer may not be reachable for everyone.
	recent := t.previous != 0 && p.termAge() < settledTerm
	if recent && !p.isUnfit() && (t.contested || p.deadlines.count() > 0) {
		return member{}, false
	}

	last := p.lastChoice
	p.lastChoice = bestSequencer(candidates, func() string { return p.journalHost(ctx) })
	return last, last == p.lastChoice && last != t.member
}

// bestSequencer prefers a gateway that has nearly all writes, then one on the host that leads the
// journal's region, and otherwise the first. It chooses an unfit one only if all are unfit.
func bestSequencer(candidates []candidate, journalHost func() string) member {
	var total int64
	for _, c := range candidates {
		total += c.writes
	}
	if slices.ContainsFunc(candidates, func(c candidate) bool { return !c.unfit }) {
		candidates = slices.DeleteFunc(candidates, func(c candidate) bool { return c.unfit })
	}
	if total < placementWrites || candidates[0].unfit || len(candidates) == 1 {
		return candidates[0].member
	}

	best := slices.IndexFunc(candidates, func(c candidate) bool { return c.writes >= total-total/10 })
	if best < 0 {
		host := journalHost()
		best = slices.IndexFunc(candidates, func(c candidate) bool { return hosts.NameOf(c.addr) == host })
	}
	return candidates[max(best, 0)].member
}

// journalHost returns the host of the store that leads the end of the journal, or "" after an error.
func (s *Store) journalHost(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, routeWait)
	defer cancel()

	in, err := s.kv.Keyspace(ctx)
	if err != nil || s.scheduler == nil {
		return ""
	}
	region, err := s.scheduler.GetRegion(ctx, mvcc.EncodeKey(slices.Concat(in.TxnPrefix, rowKey(etcdrow.History))))
	if err != nil || region == nil {
		return ""
	}
	store, _ := s.scheduler.GetStore(ctx, region.Leader.GetStoreId())
	return hosts.NameOf(store.GetAddress())
}
