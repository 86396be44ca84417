package stores

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	model "github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/tests/sim/members"
)

// link is a store's connection to the product's scheduler, in place of kv/node and
// scheduler/client. Member n shares the network faults of machine n. Messages are also lost, and
// overtake each other.
type link struct {
	*scheduled
	from       *process
	term       *members.Term // nil while the store looks for the leader
	registered bool
	connecting bool
	next, end  uint64 // ids for splits, fetched in advance because a step of a store cannot wait
}

// whole reports whether a message between the store and a term arrives.
func (l *link) whole(t *members.Term) bool {
	return t != nil && !(line{l.from}).deaf() && l.cluster.Network.Whole(l.from.machine.ID, t.Member())
}

// send runs handle at the leader, unless the message is lost. An error ends the connection.
func (l *link) send(handle func(context.Context, *members.Term) error) {
	t := l.term
	if t == nil {
		l.connect()
	}
	if !l.whole(t) {
		return
	}
	t.Call(func(ctx context.Context) error { return handle(ctx, t) }, func(err error) {
		if err != nil && l.term == t {
			l.term = nil
		}
	})
}

// connect finds a leader, registers the store once in its life, and reports everything.
func (l *link) connect() {
	p, t := l.from, l.group.Serving()
	if l.connecting || !l.whole(t) || !t.Responds() {
		return
	}
	l.connecting = true
	t.Call(func(ctx context.Context) (err error) {
		if l.next, err = t.AllocIDs(ctx, splitIDs); err != nil {
			l.end = l.next
			return err
		}
		if l.end = l.next + splitIDs; l.registered {
			return nil
		}
		return unlessRemoved(t.Cluster.PutStore(ctx, l.descriptor(p.machine.ID)))
	}, func(err error) {
		p.machine.Do(func() {
			if l.connecting = false; err == nil && p.alive() {
				l.term, l.registered = t, true
				p.store.ReportStore()
				p.store.ReportRegions()
				p.wake()
			}
		})
	})
}

const splitIDs = 400

// unlessRemoved lets a removed store run on: the run checks that it destroys its replicas.
func unlessRemoved(err error) error {
	if errors.As(err, new(*model.StoreRemoved)) {
		return nil
	}
	return err
}

// RegionHeartbeat implements worker.Scheduler. The model scheduler gets every report at once: it
// is the truth that the run compares with.
func (l *link) RegionHeartbeat(_ context.Context, r *pdpb.RegionHeartbeatRequest) error {
	l.world.Note(r.Region.Id, r.Region.RegionEpoch.ConfVer, r.Region.RegionEpoch.Version, r.Term)
	l.cluster.scheduler.take(r.Region, r.Leader, r.Term)
	l.send(func(_ context.Context, t *members.Term) error {
		t.RegionHeartbeat(r)
		return nil
	})
	return nil
}

// StoreHeartbeat implements worker.Scheduler.
func (l *link) StoreHeartbeat(ctx context.Context, stats *pdpb.StoreStats) error {
	stats.Capacity, stats.Available = 1<<40, 1<<40-stats.UsedSize
	l.send(func(_ context.Context, t *members.Term) error { return unlessRemoved(t.StoreHeartbeat(stats)) })
	return line{l.from}.StoreHeartbeat(ctx, stats)
}

// ReportBatchSplit implements worker.Scheduler.
func (l *link) ReportBatchSplit(_ context.Context, parts []*metapb.Region) error {
	l.send(func(_ context.Context, t *members.Term) error { return t.Cluster.ReportSplit(parts) })
	return nil
}

// AskBatchSplit implements worker.Scheduler.
func (l *link) AskBatchSplit(_ context.Context, r *metapb.Region, count uint32) (ids []*pdpb.SplitID, err error) {
	t := l.term
	if !l.whole(t) || !t.Responds() || t.Coordinator.Merging(r.Id) {
		return nil, errDeaf
	}
	if err := t.Cluster.CheckSplit(r, count); err != nil {
		return nil, err
	}
	if l.next+uint64(count)*uint64(1+len(r.Peers)) > l.end {
		l.term = nil // the next connection brings more
		return nil, errDeaf
	}
	for range count {
		id := &pdpb.SplitID{NewRegionId: l.next}
		for l.next++; len(id.NewPeerIds) < len(r.Peers); l.next++ {
			id.NewPeerIds = append(id.NewPeerIds, l.next)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// GetRegionByID implements worker.Scheduler.
func (l *link) GetRegionByID(_ context.Context, id uint64) (*metapb.Region, *metapb.Peer, error) {
	t := l.group.Serving()
	if !l.whole(t) || !t.Responds() {
		return nil, nil, errDeaf
	}
	if r := t.Cluster.Region(id); r != nil {
		return r.Meta, r.Leader, nil
	}
	return nil, nil, nil
}

// instruct carries a term's command to its store, if the store is connected to that term.
func (s *scheduled) instruct(t *members.Term, command *pdpb.RegionHeartbeatResponse) {
	c := s.cluster
	s.world.Note(command.RegionId, command.TargetPeer.GetId())
	s.requireFilled(command)
	p := c.running[command.TargetPeer.GetStoreId()]
	if p == nil || p.link.term != t || !p.link.whole(t) {
		return
	}
	s.world.Sayf("member %d tells machine %d: %v", t.Member(), p.machine.ID, command)
	p.machine.After(c.scheduler.latency()+time.Microsecond, func() {
		p.store.Instruct(command)
		c.scheduler.transferees[command.RegionId] = command.GetTransferLeader().GetPeer().GetId()
		p.wake()
	})
}

// requireFilled requires that a command promotes only replicas that have received their data.
func (s *scheduled) requireFilled(command *pdpb.RegionHeartbeatResponse) {
	for _, change := range append([]*pdpb.ChangePeer{command.ChangePeer}, command.ChangePeerV2.GetChanges()...) {
		if change != nil && change.ChangeType == eraftpb.ConfChangeType_AddNode && !s.cluster.judge.filled[change.Peer.Id] {
			s.world.Fail("region %d: the scheduler promotes %v, which has no data", command.RegionId, change.Peer)
		}
	}
}

// locate returns the region of a key and its leader's machine, as a member knows them.
func (s *scheduled) locate(key []byte) (*metapb.Region, int) {
	if t := s.group.Serving(); t != nil && t.Responds() {
		if r := t.Cluster.RegionAt(key); r != nil {
			return r.Meta, int(r.Leader.GetStoreId())
		}
	}
	return nil, 0
}
