package raftstore

import (
	"math/rand/v2"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// peerSpec describes a peer to create.
type peerSpec struct {
	recovery.Replica
	restarted bool      // the peer may have voted before
	campaign  bool      // the peer starts an election at once
	size      peer.Size // an estimate; zero if unknown
}

// freshPeer describes the peer of a region to which no entry was applied yet.
func freshPeer(r *metapb.Region, campaign bool) peerSpec {
	_, applied := apply.InitialState(r, keys.InitialIndex, keys.InitialTerm)
	return peerSpec{Replica: recovery.Replica{Region: r, Applied: applied}, campaign: campaign}
}

// createPeer creates and registers a region's peer from its stored state. All peers except
// newcomers are created here.
// REQUIRES: s.lifecycle is held, or no loop runs yet.
func (s *Store) createPeer(o peerSpec) error {
	r, state := o.Region, o.Applied
	self := region.PeerOn(r, s.options.StoreID)
	if self == nil {
		self = o.Left
	}
	if self == nil {
		return errors.Errorf("region %d: it has no peer on this store", r.Id)
	}
	// A newcomer may already have answered the region's leader, so its successor counts as restarted.
	newcomer := s.replaceNewcomer(r.Id)
	log, ok := s.options.Log.Region(r.Id)
	if !ok {
		return &recovery.Corrupt{Region: r.Id, What: "it has no log"}
	}
	halted := o.Broken != ""
	if mark := log.State(peer.QuarantineMark); mark != nil && !halted {
		o.Broken = string(mark)
	}
	p, err := peer.New(peer.Options{
		Config:    s.peerConfig,
		NewRaft:   s.options.NewRaft,
		Metered:   s.options.Metered,
		Region:    r,
		Self:      self,
		Log:       log,
		Applied:   state.AppliedIndex,
		Term:      state.CommitTerm,
		Sequence:  s.options.Engine.LastSeq(),
		Restarted: o.restarted || newcomer,
		UsedTerm:  s.usedTerm(o.restarted),
		Snapshots: s.snapshots != nil,
		Broken:    o.Broken,
		Halted:    halted,
		Kept:      log.State(peer.KeepMark) != nil,
		OldCopy:   !halted && log.State(peer.OldCopyMark) != nil,
		Damaged:   string(log.State(peer.DamageMark)),
		Size:      o.size,
		Origin:    recovery.Origin(log),
		Merging:   o.Merging,
		Rand:      rand.New(rand.NewPCG(s.options.Rand.Uint64(), r.Id)),
	})
	if err != nil {
		return err
	}
	if s.index.ByID(r.Id) != r {
		s.pingStoresOf(r)
		if err := s.index.Replace(nil, r); err != nil {
			return err
		}
	}
	s.register(p, apply.NewApplier(r, state).MarkMerging(o.Merging).MarkRemoved(o.Left), o.campaign)
	return nil
}

// usedTerm returns a bound on the terms that other stores may have used before this
// restart. A store cannot know whether its disk is an older copy, so terms after a restart
// begin at the seconds since 2025. A wrong clock only loses this protection: an older copy
// may then reuse terms.
func (s *Store) usedTerm(restarted bool) uint64 {
	const year2025 = 1_735_689_600
	if !restarted {
		return 0
	}
	return uint64(max(0, s.options.Now().Unix()-year2025))
}

// register makes a peer reachable. REQUIRES: as for createPeer.
func (s *Store) register(p *peer.Peer, a *apply.Applier, campaign bool) {
	id := p.RegionID()
	m := &member{region: id, published: p.Published(), worker: s.raftWorker(id), peer: p}
	m.floor.Store(a.Floor())
	m.reset.Store(a.ResetTime())
	s.applyWorker(id).submit(&apply.Open{Applier: a})
	s.router.add(m)
	if campaign {
		m.send(peer.Campaign{})
	}
	m.worker.schedule(m)
	s.deliverEarly(id)
	s.deliverClaim(id)
}

// remove takes a member out of the router. Its worker answers its pending requests.
// REQUIRES: s.lifecycle is held.
func (s *Store) remove(m *member) {
	s.router.remove(m)
	m.gone.Store(true)
	m.worker.schedule(m)
}

// onLifecycle applies a peer's event to the table of regions. It returns the peers to
// create once g, the round's group, is durable.
func (s *Store) onLifecycle(e peer.Lifecycle, g *logstore.Group) (children []peerSpec) {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	switch e := e.(type) {
	case *peer.Replaced:
		s.replaceRegion(e)
	case *peer.Unwanted:
		s.dropNewcomer(e)
	case *peer.Split:
		return s.splitRegion(e, g)
	case *peer.Merged:
		s.mergeRegions(e)
	}
	return nil
}

// replaceRegion records a new descriptor. If the index rejects it, the store stops: log and
// engine agree on every replica, so the store's own table must be wrong.
func (s *Store) replaceRegion(e *peer.Replaced) {
	was := e.Was
	if len(was.Peers) == 0 {
		was = nil // a newcomer that knows its region now
		s.newcomers--
	}
	s.pingStoresOf(e.Now)
	if err := s.index.Replace(was, e.Now); err != nil {
		s.fail(errors.WithMessage(err, "replace a region's descriptor"))
		return
	}
	epoch := region.EpochOf(e.Now)
	s.logger.Info("region changed", "region", e.Now.Id, "conf_ver", epoch.ConfVer, "version", epoch.Version, "peers", len(e.Now.Peers))
}

// splitRegion adds the new regions of a split to the index, and begins their logs in g.
// peer/split.go describes the protocol.
func (s *Store) splitRegion(e *peer.Split, g *logstore.Group) (children []peerSpec) {
	if err := s.index.Replace(e.Was, append([]*metapb.Region{e.Now}, e.Created...)...); err != nil {
		s.fail(errors.WithMessage(err, "split a region"))
		return nil
	}
	s.metrics.splits.Inc()
	parent, _ := s.options.Log.Region(e.Now.Id)
	for _, r := range e.Created {
		existed := recovery.BeginLog(s.options.Log, r, g)
		if e.Damaged != "" {
			g.SetState(r.Id, peer.DamageMark, []byte(e.Damaged))
		}
		if parent.State(peer.OldCopyMark) != nil {
			peer.MarkOldCopy(g, r.Id, string(parent.State(peer.QuarantineMark)))
		}
		spec := freshPeer(r, e.Campaign)
		spec.restarted, spec.size, spec.Applied.Floor, spec.Applied.ResetTime = existed, e.Size, e.Floor, e.ResetTime
		children = append(children, spec)
		s.logger.Info("region split off", "region", r.Id, "from", e.Now.Id, "version", r.RegionEpoch.Version)
	}
	return children
}

// createChild creates the peer of a region that was split off.
func (s *Store) createChild(spec peerSpec) {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if s.state.Load() == stopped {
		return // the next Open creates the peer
	}
	if err := s.createPeer(spec); err != nil {
		s.fail(err)
	}
}

// mergeRegions removes a merge's source from the index and widens the target in one step.
// It retires the source's log. peer/merge.go describes the protocol.
func (s *Store) mergeRegions(e *peer.Merged) {
	s.claims.Remove(e.Source.Id)
	if err := s.index.Exchange([]*metapb.Region{e.Was, e.Source}, e.Now); err != nil {
		s.fail(errors.WithMessage(err, "merge regions"))
		return
	}
	if m := s.router.find(e.Source.Id); m != nil {
		s.remove(m)
	}
	s.dropSnapshots(e.Source.Id)
	s.retiredLogs.Add(e.Source.Id, e.Sequence)
	s.metrics.merges.Inc()
	s.logger.Info("regions merged", "region", e.Now.Id, "from", e.Source.Id, "version", region.EpochOf(e.Now).Version)
}

// onDestroyed removes a destroyed replica from index and router, which frees its range. Its
// log is deleted once the engine's sequence is durable.
func (s *Store) onDestroyed(id uint64, self *metapb.Peer, sequence uint64) {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if held := s.index.ByID(id); held != nil {
		if err := s.index.Replace(held); err != nil {
			panic(errors.WithMessagef(err, "region %d: the index contradicts itself", id))
		}
	}
	s.forgetReplica(id, sequence)
	s.logger.Info("replica destroyed", "region", id, "peer", self.GetId())
}

// forgetReplica drops all that the store holds for a replica that has left the index.
// REQUIRES: s.lifecycle is held.
func (s *Store) forgetReplica(id, sequence uint64) {
	if m := s.router.find(id); m != nil {
		if !m.published.View().Initialised() {
			s.newcomers--
		}
		s.remove(m)
	}
	if c := s.claims.Find(id); c != nil { // it came between the removal and the tombstone
		if _, err := s.missSource(c); err != nil {
			s.fail(errors.WithMessage(err, "read the state of a merge's source"))
		}
	}
	s.claims.Remove(id)
	for _, source := range s.claims.Drop(id) {
		s.router.send(source, peer.Tombstone{TakenOver: true})
	}
	s.dropSnapshots(id)
	s.retiredLogs.Add(id, sequence)
	s.ReportStore() // a reported quarantine would keep a new replica off this store
}
