package raftstore

import (
	"maps"
	"slices"
	"sync"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// claims are what targets of merges wait for: their sources' appliers. A source's
// peer may not exist yet, when the split that makes it is not applied here.
type claims struct {
	mu       sync.Mutex
	bySource map[uint64]*apply.Claim
	ended    map[uint64]*metapb.Region // sources that are known to be taken over, and by whom
}

// end notes by whom a source was taken over elsewhere.
func (c *claims) end(source uint64, by *metapb.Region) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended == nil {
		c.ended = map[uint64]*metapb.Region{}
	}
	c.ended[source] = by
}

// endOf is by whom a source was taken over elsewhere, nil if that is not known.
func (c *claims) endOf(source uint64) *metapb.Region {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended[source]
}

func (c *claims) put(claim *apply.Claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySource == nil {
		c.bySource = map[uint64]*apply.Claim{}
	}
	c.bySource[claim.Source.Id] = claim
}

func (c *claims) find(source uint64) *apply.Claim {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bySource[source]
}

// drop ends the waiting of a target that is not here any more, and says for whom it
// has waited. They have become part of it elsewhere.
func (c *claims) drop(target uint64) (sources []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.bySource)) {
		if c.bySource[id].Target == target {
			sources = append(sources, id)
			delete(c.bySource, id)
		}
	}
	return sources
}

// remove forgets a source that is not here any more.
func (c *claims) remove(source uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.bySource, source)
	delete(c.ended, source)
}

// claim passes on what a target's entries wait for.
func (s *Store) claim(c *apply.Claim) error {
	s.claims.put(c)
	if missed, err := s.missSource(c); missed || err != nil {
		return err
	}
	s.deliverClaim(c.Source.Id)
	return nil
}

// deliverClaim tells a source's peer, if there is one, that it is waited for.
func (s *Store) deliverClaim(source uint64) {
	if c := s.claims.find(source); c != nil {
		s.tellPeer(source, &peer.Claim{Claim: c})
	}
}

// tell passes a message on to another region's peer on this store. For a target
// that has become part of a third region itself, its last state answers.
func (s *Store) tell(t *peer.Tell) {
	if s.router.find(t.Region) != nil {
		s.tellPeer(t.Region, t.Msg)
		return
	}
	offer, ok := t.Msg.(*peer.MergeOffer)
	if !ok {
		return // the next offer begins anew
	}
	local, err := recovery.RegionState(s.options.Engine, t.Region)
	if err != nil {
		s.logger.Warn("the target of a merge cannot be asked", "region", t.Region, "err", err)
		return
	}
	origin, ended := apply.TakenOver(local)
	if ended && offer.Never(region.PeerOn(local.Region, s.options.StoreID).GetId(), local.Region, origin, true) {
		s.tellPeer(offer.Source.Id, peer.MergeAnswer{Commit: offer.State.Commit, Verdict: peer.MergeNever})
	}
}

// mergeRegions follows a merge: the source leaves the table of regions in the step
// that widens the target, and its log goes when the engine has that for good.
func (s *Store) mergeRegions(e *peer.Merged) {
	s.claims.remove(e.Source.Id)
	if err := s.index.Exchange([]*metapb.Region{e.Was, e.Source}, e.Now); err != nil {
		s.fail(errors.WithMessage(err, "merge regions"))
		return
	}
	if m := s.router.find(e.Source.Id); m != nil {
		s.discharge(m)
	}
	s.dropSnapshots(e.Source.Id)
	s.burials.add(e.Source.Id, e.Sequence)
	s.metrics.merges.Inc()
	s.logger.Info("regions merged", "region", e.Now.Id, "from", e.Source.Id, "version", region.EpochOf(e.Now).Version)
}

// release gives a closed region's applier to the target that waits for it. All that
// it has applied is written before.
func (w *applyWorker) release(t *apply.Release) error {
	if err := w.round.Write(); err != nil {
		return err
	}
	a := w.appliers[t.Region]
	delete(w.appliers, t.Region)
	w.store.applyWorker(t.Target).hand(&apply.TakeOver{Region: t.Target, Source: a, Origin: t.Origin, Damaged: t.Damaged})
	return nil
}

// takeOver goes on with what has waited for a source.
func (w *applyWorker) takeOver(t *apply.TakeOver) error {
	a := w.appliers[t.Region]
	if a == nil || a.Awaits() == nil {
		return errors.Errorf("region %d: it is given a source that it does not wait for", t.Region)
	}
	a.Give(t)
	waiting := w.parked[t.Region]
	delete(w.parked, t.Region)
	if err := w.apply(waiting[0].(*apply.Entries)); err != nil {
		w.abortAll(waiting[1:])
		return err
	}
	return w.doAll(waiting[1:])
}

// apply applies entries, as far as they do not wait for a source.
func (w *applyWorker) apply(t *apply.Entries) error {
	a := w.appliers[t.Region]
	if err := w.round.Apply(a, t); err != nil {
		return err
	}
	if c := a.Awaits(); c != nil {
		w.parked[t.Region] = []apply.Task{t}
		return w.store.claim(c)
	}
	return nil
}

// burials are logs of regions that are gone, which the engine may not know for good
// yet: until then a crash could bring a region back, and it would need its log.
type burials struct {
	mu       sync.Mutex
	sequence map[uint64]uint64 // by region: the engine's batch that ends it
	underWay map[uint64]bool   // regions whose logs are being destroyed
}

func (b *burials) add(region, sequence uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sequence == nil {
		b.sequence = map[uint64]uint64{}
	}
	b.sequence[region] = sequence
}

// has says whether a region's log waits.
func (b *burials) has(region uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, waits := b.sequence[region]
	return waits
}

// pending says whether any wait.
func (b *burials) pending() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.sequence) > 0
}

// due are the regions whose end is durable, in order; they are listed no more.
func (b *burials) due(durable uint64) (regions []uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(b.sequence)) {
		if b.sequence[id] <= durable {
			regions = append(regions, id)
			delete(b.sequence, id)
			if b.underWay == nil {
				b.underWay = map[uint64]bool{}
			}
			b.underWay[id] = true
		}
	}
	return regions
}

// all says whether nothing but logs that are being destroyed is left.
func (b *burials) all(logs []uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !slices.ContainsFunc(logs, func(id uint64) bool { return !b.underWay[id] })
}

// done: these logs are gone.
func (b *burials) done(regions []uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range regions {
		delete(b.underWay, id)
	}
}

// bury destroys the logs of regions whose end the engine has for good.
func (s *Store) bury() {
	due := s.burials.due(s.options.Engine.DurableSeq())
	if len(due) == 0 {
		return
	}
	if s.options.Emptied != nil && s.burials.all(s.options.Log.Regions()) {
		if err := s.options.Emptied(); err != nil {
			s.fail(err)
			return
		}
	}
	group := s.logWriter.Group()
	for _, id := range due {
		group.Destroy(id)
		// A snapshot that a crash would have had to install again, had it brought the
		// region back: a merge does not wait for that.
		s.arrivals.release(id)
	}
	s.logWriter.Submit(group, afterSync{buried: due})
}
