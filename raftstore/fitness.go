package raftstore

import (
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/raftstore/internal/diskguard"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A store that is not fit to lead transfers its leaders by itself (package fitness). A transfer needs
// neither the scheduler nor the old leader's disk, so it works when those are what has failed.

// stallTimeouts is how many of the longest election time-outs a write may take before the disk
// counts as stalled. A disk that is only slow now and then should not move leaders around.
const stallTimeouts = 2

// contactChecker is a worker.Scheduler that knows whether it reaches the leading scheduler.
type contactChecker interface{ InContact() bool }

// fitnessWatch is the ticker's state for the fitness of the store.
type fitnessWatch struct {
	monitor   fitness.Monitor
	others    []fitness.Condition // scratch space
	weakTicks int                 // since the store was last fit
}

func newFitnessWatch(c *Config) fitnessWatch {
	tick := c.TickInterval.Std()
	stalledAfter := stallTimeouts * time.Duration(c.ElectionTicksMax) * tick
	return fitnessWatch{monitor: fitness.Monitor{Interval: tick, StalledAfter: stalledAfter}}
}

// watchFitness publishes the store's condition, and acts on it. The ticker calls it at every tick.
func (s *Store) watchFitness() {
	stores := s.liveness.Stores()
	condition := s.fitness.monitor.Tick(s.observe(stores))
	s.liveness.SetCondition(uint64(condition))

	weakness := condition.Weakness()
	s.reporter.setFitness(weakness, reachOf(stores))
	if weakness == 0 {
		s.fitness.weakTicks = 0
		return
	}

	// The first pause lets the other stores report the same fault, and later ones let transfers end.
	s.fitness.weakTicks++
	if s.fitness.weakTicks%s.config.ElectionTicks == 0 {
		s.handOver(weakness, stores)
	}
}

func (s *Store) observe(stores *peer.Stores) fitness.Observation {
	others := s.fitness.others[:0]
	for _, other := range stores.ByID {
		if responds(other) {
			others = append(others, fitness.Condition(other.Condition))
		}
	}
	s.fitness.others = others

	scheduler, known := s.options.Scheduler.(contactChecker)
	return fitness.Observation{
		Contact: !known || scheduler.InContact(),
		Full:    s.disk.Level() >= diskguard.Low,
		Sync:    s.logWriter.InProgress(),
		Others:  others,

		BelowFloor: s.options.AtFloor != nil && !s.options.AtFloor(),
	}
}

// pingStoresOf starts the pings to the stores of a region. Two followers exchange no other messages,
// so a broken link between them would otherwise show only when they must elect a leader.
func (s *Store) pingStoresOf(r *metapb.Region) {
	for _, p := range r.GetPeers() {
		if p.StoreId != s.options.StoreID {
			s.liveness.Add(p.StoreId)
		}
	}
}

// handOver begins a transfer in each region that this store leads and a better store could lead.
func (s *Store) handOver(own fitness.Weakness, stores *peer.Stores) {
	var excluded []uint64
	for id, other := range stores.ByID {
		if !responds(other) || weaknessOf(other.Condition) >= own {
			excluded = append(excluded, id)
		}
	}
	if len(excluded) == len(stores.ByID) {
		return
	}

	switch led := s.beginTransfers(excluded); {
	case led == 0:
	case own&fitness.StalledDisk != 0:
		s.logger.Error("raft log disk stalled; transferring leaders to other stores; check the disk",
			"took", s.logWriter.InProgress(), "count", led)
	default:
		s.logger.Warn("store is not fit to lead; transferring leaders to other stores", "why", "it "+own.String(), "count", led)
	}
}

// checkTransfer rejects the scheduler's transfer to a store that would only pass the leader on. PD
// and earlier releases do not know which stores are weak. If no other follower is better, the
// transfer is allowed, because this replica may have to leave the region.
func (s *Store) checkTransfer(id uint64, command *pdpb.TransferLeader) error {
	m, stores := s.router.find(id), s.liveness.Stores()
	if m == nil || command.GetPeer() == nil {
		return nil
	}

	target := command.Peer.StoreId
	weakness := weaknessOf(stores.Of(target).Condition)
	better := func(p *metapb.Peer) bool {
		other := stores.Of(p.GetStoreId())
		return responds(other) && weaknessOf(other.Condition) < weakness
	}
	if slices.ContainsFunc(command.Peers, better) || !slices.ContainsFunc(eligibleLeaders(m.published.View(), nil), better) {
		return nil
	}
	return &region.Refused{Region: id, Why: fmt.Sprintf("store %d %v", target, weakness), Final: true}
}

// LacksScheduler reports whether this store has been unable to reach the scheduler for some seconds,
// although another store reaches it.
func (s *Store) LacksScheduler() bool {
	return weaknessOf(s.liveness.Condition())&fitness.NoScheduler != 0
}

// reachOf returns what the scheduler must know about the other stores.
func reachOf(stores *peer.Stores) (r extpb.Reach) {
	for id, other := range stores.ByID {
		switch {
		case other.OneWay:
			r.OneWay = append(r.OneWay, id)
		case other.Unheard:
			r.Unheard = append(r.Unheard, id)
		}
		if other.Trusted != 0 && weaknessOf(other.Condition)&fitness.NoScheduler != 0 {
			r.WithoutScheduler = append(r.WithoutScheduler, id)
		}
	}

	slices.Sort(r.OneWay)
	slices.Sort(r.Unheard)
	slices.Sort(r.WithoutScheduler)
	return r
}

// responds reports whether pings pass in both directions.
func responds(other peer.StoreLiveness) bool { return other.Trusted != 0 && other.Silent == 0 }

func weaknessOf(condition uint64) fitness.Weakness { return fitness.Condition(condition).Weakness() }
