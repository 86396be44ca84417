package stores

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/isolation/workload"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/ledger"
)

// An upset changes the leader of a key between a read and a one-round commit. It holds a prewrite
// back, reads one of its keys at a new timestamp, and then transfers, splits or merges the region,
// or kills its leader. The next leader must commit above that read, which it has not served.
//
// Any later read at that store would hide a mistake, because it raises the same max_ts.
// So clients get no timestamps until the prewrite has been answered.
type upset struct {
	due    bool   // the next one-round prewrite is upset
	toward uint64 // the store that should lead next; 0: any

	start uint64 // of the transaction
	key   []byte
	until time.Duration // clients wait until then at most
}

const (
	upsetLimit = 3 * time.Second
	upsetLook  = 5 * time.Millisecond
)

func (t *transactions) planUpset() {
	if t.options.upsetGap > 0 {
		t.world.After(t.upTo(2*t.options.upsetGap), func() {
			t.upset.due, t.upset.toward = true, 0
			t.planUpset()
		})
	}
}

// awaitCalm waits until no upset is in progress.
func (p *txnProcess) awaitCalm(ctx context.Context) (err error) {
	for err == nil && p.world.Now() < p.upset.until {
		err = p.tasks.Sleep(ctx, 10*upsetLook)
	}
	return err
}

// beforePrewrite runs an upset if one is due. The prewrite is about to be sent to a store.
func (p *txnProcess) beforePrewrite(ctx context.Context, store int, q *kvrpcpb.PrewriteRequest) {
	due := p.upset.due && p.upset.toward != uint64(store) && p.world.Now() >= p.upset.until
	if !due || p.cluster.resting || !q.TryOnePc && !q.UseAsyncCommit {
		return
	}
	key, toward, s := q.Mutations[p.rand.IntN(len(q.Mutations))].Key, p.upset.toward, p.cluster.scheduler
	p.upset = upset{start: q.StartVersion, key: key, until: p.world.Now() + upsetLimit}
	now, err := p.timestamp(ctx, p.tasks, 0)
	if err != nil || !p.probe(ctx, store, q.Context, key, now) {
		p.upset.until = 0
		return
	}
	place := p.cluster.bound(key)
	was := s.find(place)
	if was == nil || p.cluster.resting || !p.displace(was, toward) {
		p.upset.until = 0
		return
	}
	for limit := p.world.Now() + upsetLimit/2; p.world.Now() < limit && p.tasks.Sleep(ctx, upsetLook) == nil; {
		if is := s.find(place); is != nil && (is.term != was.term || is.region.RegionEpoch.Version != was.region.RegionEpoch.Version) {
			p.cluster.tally.Counts[sim.Upsets]++
			return
		}
	}
}

// displace starts to change the leader or the range of a region, and reports whether it could.
func (t *transactions) displace(k *knownRegion, toward uint64) bool {
	s := t.cluster.scheduler
	var command *pdpb.RegionHeartbeatResponse
	switch roll, next := t.rand.IntN(10), region.PeerOn(k.region, toward); {
	case next != nil && next.Id != k.leader.Id:
		command = transferTo(next)
	case roll == 0:
		t.cluster.Schedule(sim.Plan{{Kind: sim.KillProcess, At: t.world.Now(), For: t.upTo(time.Second), Machine: int(k.leader.StoreId)}})
		return true
	case roll < 3 && len(s.known) < mostRegions:
		command = s.split(k)
	case roll < 6:
		regions := s.sorted()
		if neighbour := s.neighbour(regions, slices.Index(regions, k)); neighbour != nil {
			command = s.towards(k, neighbour)
		}
	}
	if command == nil {
		voters, _, _ := s.places(k.region)
		command = transferTo(pick(t.rand, slices.DeleteFunc(voters, func(p *metapb.Peer) bool { return p.Id == k.leader.Id })))
	}
	if command != nil {
		s.instruct(k, command)
	}
	return command != nil && command.ChangePeer == nil // which only prepares a merge
}

// afterPrewrite ends the upset of an answered prewrite. Now and then it also reads the newest
// version of a key, before the client can replace the lock with a version.
func (p *txnProcess) afterPrewrite(ctx context.Context, store int, q *kvrpcpb.PrewriteRequest) {
	if q.StartVersion == p.upset.start && slices.ContainsFunc(q.Mutations, func(m *kvrpcpb.Mutation) bool { return bytes.Equal(m.Key, p.upset.key) }) {
		p.upset.until = 0
	}
	if p.happens(50) {
		p.probe(ctx, store, q.Context, q.Mutations[0].Key, percolator.Newest)
	}
}

// loseLock lets a granted lock expire, so that another transaction may commit its key. A late copy of
// the request then locks the key again, and the client does not know of either.
func (p *txnProcess) loseLock(ctx context.Context, store int, r *tikvpb.BatchCommandsRequest_Request) {
	p.oracle.offset += 10 * time.Second
	p.ledger.OnRepeat(r)
	if p.tasks.Sleep(ctx, p.upTo(2*time.Second)) == nil {
		_, _ = p.callStore(ctx, p.tasks, store, r) // the ledger judges the response
	}
}

// holdBack now and then delays one prewrite of a pessimistic transaction. Others then meet both kinds
// of its locks, and push it, or end it if the locks have expired.
func (p *txnProcess) holdBack(ctx context.Context, q *kvrpcpb.PrewriteRequest) {
	if q.ForUpdateTs == 0 || q.TryOnePc || !p.happens(40) {
		return
	}
	if p.rand.IntN(2) == 0 {
		p.oracle.offset += 10 * time.Second
	}
	_ = p.tasks.Sleep(ctx, p.upTo(1500*time.Millisecond)) // the client notices if ctx is done
}

// readOnFollower now and then reads a key of a one-round prewrite on a follower, at a new timestamp.
// The read comes either before the prewrite, or while that is in flight.
func (p *txnProcess) readOnFollower(ctx context.Context, q *kvrpcpb.PrewriteRequest) {
	if !q.TryOnePc && !q.UseAsyncCommit || !slices.Contains(p.options.modes, workload.FollowerRead) || !p.happens(200) {
		return
	}
	key := q.Mutations[0].Key
	read := func(ctx context.Context) {
		now, err := p.timestamp(ctx, p.tasks, 0)
		if k := p.cluster.scheduler.find(p.cluster.bound(key)); err == nil && k != nil {
			peer := pick(p.rand, k.region.Peers)
			p.probe(ctx, int(peer.StoreId), &kvrpcpb.Context{RegionId: k.region.Id, RegionEpoch: k.region.RegionEpoch, Peer: peer, ReplicaRead: true}, key, now)
		}
	}
	if p.rand.IntN(2) == 0 {
		read(ctx)
	} else {
		p.tasks.Go(func() { read(context.Background()) })
	}
}

// probe sends one get, which only the ledger judges, and reports whether it has succeeded.
func (p *txnProcess) probe(ctx context.Context, store int, c *kvrpcpb.Context, key []byte, at uint64) bool {
	get := &tikvpb.BatchCommandsRequest_Request_Get{Get: &kvrpcpb.GetRequest{Context: c, Key: key, Version: at}}
	a, err := p.callStore(ctx, p.tasks, store, &tikvpb.BatchCommandsRequest_Request{Cmd: get})
	return err == nil && ledger.Succeeded(a.GetGet())
}
