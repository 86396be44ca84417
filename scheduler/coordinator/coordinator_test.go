package coordinator_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/operator/operatortest"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

var seed = flag.Uint64("seed", 0, "of the random tests; 0 draws one")

const downAfter = time.Minute

// fleet is a coordinator over a model of stores that obey, lose a part of the
// commands, and report what they hold. Its time is virtual.
type fleet struct {
	recovered []*metapb.Region // as BeforeRecovery has got them

	t     *testing.T
	world *env.Virtual
	model *cluster.Cluster
	c     *coordinator.Coordinator
	rand  *rand.Rand

	kv      *storage.Memory
	options coordinator.Options

	mu    sync.Mutex
	next  uint64
	loses int // of ten commands, so many are lost
	away  map[uint64]bool
	ended []operator.Record
}

func newFleet(t *testing.T, stores int, repair bool) *fleet {
	t.Helper()
	number := *seed
	if number == 0 {
		number = rand.Uint64()
	}
	t.Logf("-seed=%d", number)
	f := &fleet{t: t, kv: storage.NewMemory(), world: env.NewVirtual(time.Unix(1_700_000_000, 0), 1), rand: rand.New(rand.NewPCG(number, 0)), next: 1000, away: make(map[uint64]bool)}
	quiet := slog.New(slog.DiscardHandler)
	var err error
	f.model, err = cluster.Load(t.Context(), cluster.Options{
		ID: 7, MaxReplicas: 3, KV: f.kv, Issued: func(uint64) bool { return true }, Env: f.world, Logger: quiet,
	})
	require.NoError(t, err)
	for id := range uint64(stores) {
		require.NoError(t, f.model.PutStore(t.Context(), f.store(id+1)))
	}
	first := &metapb.Region{Id: 10, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
	for id := range uint64(3) {
		first.Peers = append(first.Peers, &metapb.Peer{Id: 11 + id, StoreId: 1 + id})
	}
	require.NoError(t, f.model.Bootstrap(t.Context(), f.store(1), first))
	config := settings.Default()
	config.Schedule.EnableReplicaChecker, config.Schedule.MaxStoreDownTime = repair, quantity.Duration(downAfter)
	config.Schedule.NoBalancing() // tests/placement tests balancing
	f.options = coordinator.Options{
		BeforeRecovery: func(_ context.Context, regions []*metapb.Region) error {
			f.recovered = regions
			return nil
		},
		Cluster: f.model, KV: f.kv, Config: config, NewID: func(context.Context) (uint64, error) { return f.newID(), nil },
		Send: f.obey, Ended: func(r operator.Record) { f.ended = append(f.ended, r) }, Env: f.world, Logger: quiet,
	}
	f.c, err = coordinator.Open(t.Context(), f.options)
	require.NoError(t, err)
	f.report(&cluster.Region{Meta: first, Leader: first.Peers[0], Term: 6})
	return f
}

func (f *fleet) store(id uint64) *metapb.Store {
	return &metapb.Store{Id: id, Address: fmt.Sprintf("host:%d", id)}
}

func (f *fleet) newID() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next++
	return f.next
}

// report is a heartbeat of a region's leader.
func (f *fleet) report(r *cluster.Region) {
	f.t.Helper()
	require.NoError(f.t, f.model.RegionHeartbeat(&pdpb.RegionHeartbeatRequest{Region: r.Meta, Leader: r.Leader, Term: r.Term, PendingPeers: r.PendingPeers}))
	f.c.Observe(r.ID())
}

// obey carries a command out at once, unless it is lost or nobody is there.
func (f *fleet) obey(command *pdpb.RegionHeartbeatResponse) {
	r := f.model.Region(command.RegionId)
	if f.rand.IntN(10) < f.loses || f.away[command.TargetPeer.StoreId] ||
		r.Leader.Id != command.TargetPeer.Id || r.Meta.RegionEpoch.String() != command.RegionEpoch.String() {
		return
	}
	switch {
	case command.SplitRegion != nil:
		left, right := operatortest.Split(r, command, f.newID)
		f.report(left)
		f.report(right)
	case command.Merge != nil:
		f.report(operatortest.Merge(r, f.model.Region(command.Merge.Target.Id)))
	default:
		f.report(operatortest.Obey(r, command))
	}
}

// pass lets virtual time pass while the coordinator runs and the stores that are
// not away report themselves.
func (f *fleet) pass(span time.Duration) {
	f.t.Helper()
	for range span / (100 * time.Millisecond) {
		for _, s := range f.model.Stores() {
			if !f.away[s.Meta.Id] && !s.Removed() {
				_, err := f.model.StoreHeartbeat(&pdpb.StoreStats{StoreId: s.Meta.Id, Capacity: 1 << 30, Available: 1 << 29})
				require.NoError(f.t, err)
			}
		}
		f.world.Advance(100 * time.Millisecond)
		f.c.Step(f.t.Context())
	}
}

// whole wants every region to have three voters on stores that are there.
func (f *fleet) whole() {
	f.t.Helper()
	end := []byte{}
	for _, r := range f.model.Scan(nil, nil, 0) {
		require.Equal(f.t, end, append([]byte{}, r.Meta.StartKey...), "the regions tile")
		end = append([]byte{}, r.Meta.EndKey...)
		goal := operator.GoalOf(r)
		require.Len(f.t, goal.Voters, 3, r.Meta)
		require.Empty(f.t, goal.Learners, r.Meta)
		require.False(f.t, r.Joint())
		for _, s := range goal.Voters {
			require.False(f.t, f.away[s], r.Meta)
		}
	}
	require.Empty(f.t, end)
}

func (f *fleet) split(region uint64, keys ...string) {
	f.t.Helper()
	for _, key := range keys {
		_, err := f.c.Split(region, pdpb.CheckPolicy_USEKEY, [][]byte{[]byte(key)})
		require.NoError(f.t, err)
	}
}

func TestALostStoreIsReplaced(t *testing.T) {
	f := newFleet(t, 5, true)
	f.split(10, "b", "c", "d", "e", "f", "g", "h")
	f.loses = 3
	f.pass(time.Second)
	f.whole()
	for _, r := range f.model.Scan(nil, nil, 0) {
		require.NotNil(t, r.Peer(2), "nothing had to move")
	}
	f.away[2] = true
	f.pass(downAfter - 5*time.Second)
	require.Empty(t, f.c.Running(), "it may come back")
	f.pass(2 * time.Minute)
	f.whole()
	load := f.model.View()
	require.InDelta(t, load.Tally(4).Regions, load.Tally(5).Regions, 2, "the copies went to both new stores")
}

func TestAStoreIsEmptiedAndBuried(t *testing.T) {
	f := newFleet(t, 4, true)
	f.split(10, "b", "c", "d")
	f.loses = 3
	require.NoError(t, f.model.RemoveStore(t.Context(), 1), "it leads all of them")
	f.pass(3 * time.Minute)
	f.whole()
	s, err := f.model.Store(1)
	require.NoError(t, err)
	require.True(t, s.Removed())
	require.Zero(t, f.model.View().Tally(1))
}

func TestNothingIsRepairedUnasked(t *testing.T) {
	f := newFleet(t, 4, false)
	f.away[2] = true
	f.pass(3 * downAfter)
	require.Empty(t, f.c.Ended())
	require.NotNil(t, f.model.Region(10).Peer(2))
}

// Everything a user can want, one after the other.
func TestUsersVerbs(t *testing.T) {
	f := newFleet(t, 5, false)
	ctx := t.Context()
	f.pass(time.Second)
	ok := func(_ operator.Record, err error) {
		t.Helper()
		require.NoError(t, err)
		require.Empty(t, f.c.Running(), "the stores obey at once")
		require.Equal(t, operator.Success, f.c.Ended()[len(f.c.Ended())-1].Status)
	}
	refused := func(want any) func(operator.Record, error) {
		return func(_ operator.Record, err error) { t.Helper(); require.ErrorAs(t, err, want) }
	}
	voters := func(region uint64) []uint64 { return operator.GoalOf(f.model.Region(region)).Voters }

	ok(f.c.TransferLeader(10, 2))
	require.Equal(t, uint64(2), f.model.Region(10).Leader.StoreId)
	ok(f.c.AddPeer(ctx, 10, 4))
	require.ElementsMatch(t, []uint64{1, 2, 3, 4}, voters(10))
	ok(f.c.RemovePeer(ctx, 10, 2)) // it leads
	require.ElementsMatch(t, []uint64{1, 3, 4}, voters(10))
	ok(f.c.TransferPeer(ctx, 10, 3, 5))
	require.ElementsMatch(t, []uint64{1, 4, 5}, voters(10))
	ok(f.c.Split(10, pdpb.CheckPolicy_USEKEY, [][]byte{[]byte("m")}))
	left := f.model.RegionAt(nil).ID()
	require.NotEqual(t, uint64(10), left)
	ok(f.c.TransferRegion(ctx, left, []uint64{1, 2, 3}))
	require.ElementsMatch(t, []uint64{1, 2, 3}, voters(left))
	ok(f.c.Merge(ctx, left, 10)) // on other stores: it moves there first
	require.Equal(t, 1, f.model.RegionCount())
	require.Empty(t, f.model.Region(10).Meta.StartKey)

	refused(new(*coordinator.RegionNotFound))(f.c.TransferLeader(99, 1))
	refused(new(*coordinator.RegionNotFound))(f.c.Merge(ctx, 10, 99))
	refused(new(*operator.Impossible))(f.c.Merge(ctx, 10, 10))
	refused(new(*operator.Impossible))(f.c.TransferLeader(10, 2))
	refused(new(*placement.NotFit))(f.c.AddPeer(ctx, 10, 1))
	refused(new(*placement.NotFit))(f.c.RemovePeer(ctx, 10, 2))
	refused(new(*placement.NotFit))(f.c.TransferPeer(ctx, 10, 2, 3))
	refused(new(*placement.NotFit))(f.c.TransferPeer(ctx, 10, 1, 4))
	refused(new(*cluster.StoreNotFound))(f.c.AddPeer(ctx, 10, 99))
	refused(new(*cluster.StoreNotFound))(f.c.TransferRegion(ctx, 10, []uint64{99}))
	refused(new(*operator.Impossible))(f.c.TransferRegion(ctx, 10, nil))
	refused(new(*operator.Impossible))(f.c.Split(10, pdpb.CheckPolicy_USEKEY, nil))
	require.ErrorAs(t, f.c.Cancel(10), new(*operator.NotFound))

	f.loses = 10
	_, err := f.c.AddPeer(ctx, 10, 2)
	require.NoError(t, err)
	require.Len(t, f.c.Running(), 1)
	refused(new(*operator.Busy))(f.c.AddPeer(ctx, 10, 3))
	require.NoError(t, f.c.Cancel(10))
	require.Empty(t, f.c.Running())
	found, err := f.c.Find(10)
	require.NoError(t, err)
	require.Equal(t, operator.Canceled, found.Status)
	require.Len(t, f.ended, len(f.c.Ended()), "each is told of once")
}

func TestAGroupIsScattered(t *testing.T) {
	f := newFleet(t, 6, false)
	f.pass(time.Second)
	f.split(10, "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l")
	var ids []uint64
	for _, r := range f.model.Scan(nil, nil, 0) {
		ids = append(ids, r.ID())
	}
	failed, err := f.c.Scatter(t.Context(), append(ids, 99))
	require.Error(t, err)
	require.Equal(t, []uint64{99}, failed)
	f.whole()
	v := f.model.View()
	for id := range uint64(6) {
		require.InDelta(t, 6, v.Tally(id+1).Regions, 2, "store %d", id+1)
		require.InDelta(t, 2, v.Tally(id+1).Leaders, 1, "store %d", id+1)
	}
}

// Whoever waits for a store to lose its replicas can read what it waits for.
func TestADrainSaysWhatItWaitsFor(t *testing.T) {
	f := newFleet(t, 4, true)
	f.pass(time.Second)
	drain := func() coordinator.Drain { return f.c.Drain(f.model.View(), 3) }
	require.NoError(t, f.model.RemoveStore(t.Context(), 3))
	f.loses = 10
	f.pass(3 * time.Second)
	d := drain()
	require.Equal(t, 1, d.Left)
	require.Equal(t, 1, d.Moving)
	require.Regexp(t, `^region 10: add learner \d+ on store 4, for [23]s$`, d.WaitsFor)
	require.NoError(t, f.c.Cancel(10))

	require.NoError(t, f.model.Destroy(t.Context(), []uint64{4}))
	f.pass(time.Second)
	require.Equal(t, "every store already holds a replica of region 10: add a store", drain().WaitsFor)
	require.NoError(t, f.model.PutStore(t.Context(), f.store(5)))
	f.away[5] = true
	f.pass(time.Second)
	require.Equal(t, "region 10 cannot get a replica: store 5 has not sent a heartbeat yet", drain().WaitsFor)

	off := newFleet(t, 4, false)
	require.NoError(t, off.model.PutStore(t.Context(), off.store(4)))
	require.Contains(t, off.c.Drain(off.model.View(), 3).WaitsFor, "schedule.enable-replica-checker is off")
}

// Nobody may be told that a silent store need not come back while regions need it.
func TestADrainTellsWhetherRegionsNeedTheStore(t *testing.T) {
	f := newFleet(t, 3, true)
	silence := func(store uint64) {
		f.away[store] = true
		f.pass(cluster.DisconnectedAfter + time.Second)
	}
	silence(2)
	require.NoError(t, f.model.RemoveStore(t.Context(), 2))
	require.Zero(t, f.c.Drain(f.model.View(), 2).Stuck)
	silence(3)
	require.Equal(t, 1, f.c.Drain(f.model.View(), 2).Stuck)
}

// Whoever changes the replicas of a region reads how many the scheduler makes or removes then.
func TestAnOperatorSaysWhatFollows(t *testing.T) {
	f := newFleet(t, 6, true)
	f.pass(time.Second)
	f.loses = 10 // the region stays as it is
	for want, stores := range map[string][]uint64{
		"": {4, 5, 6},
		"that makes 4 replicas, and replication.max-replicas is 3: the scheduler then removes one of the others":                     {1, 2, 3, 4},
		"that makes 5 replicas, and replication.max-replicas is 3: the scheduler then removes 2 of the others":                       {1, 2, 3, 4, 5},
		"that makes 2 replicas, and replication.max-replicas is 3: the scheduler then makes a new one on a store that can take it":   {1, 2},
		"that leaves 1 replica, and replication.max-replicas is 3: the scheduler then makes 2 new ones on stores that can take them": {1},
	} {
		o, err := f.c.TransferRegion(t.Context(), 10, stores)
		require.NoError(t, err)
		require.Equal(t, want, o.Then)
		require.NoError(t, f.c.Cancel(10))
	}
}
