package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/transport"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// fakeScheduler is what a scheduler does for stores that join. What it does not
// have, panics.
type fakeScheduler struct {
	Scheduler

	mu       sync.Mutex
	cluster  uint64
	replicas uint32
	nextID   uint64
	stores   []*metapb.Store
	beats    []*pdpb.StoreStats
	first    *metapb.Region
	asked    int   // Bootstrap calls
	foreign  error // what a client says that has found another cluster's
	lose     error // the next Bootstrap is done, but its answer is lost

	kind      kind.Kind // of the cluster; empty: the scheduler's release has none
	questions int       // DecideKind calls
	away      error     // what they answer
}

func (s *fakeScheduler) ClusterID() uint64 { return s.cluster }

func (s *fakeScheduler) AllocID(_ context.Context, count uint32) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.nextID + 1
	s.nextID += uint64(count)
	return first, nil
}

func (s *fakeScheduler) IsBootstrapped(context.Context) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.first != nil, nil
}

func (s *fakeScheduler) Bootstrap(_ context.Context, _ *metapb.Store, r *metapb.Region) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	if s.first != nil {
		return &client.AlreadyBootstrapped{}
	}
	s.first = r
	lost := s.lose
	s.lose = nil
	return lost
}

func (s *fakeScheduler) PutStore(_ context.Context, m *metapb.Store) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, o := range s.stores {
		if o.Id == m.Id {
			if o.State == metapb.StoreState_Tombstone {
				return &client.StoreRemoved{Why: "tombstone"}
			}
			s.stores[i] = m
			return nil
		}
	}
	s.stores = append(s.stores, m)
	return nil
}

func (s *fakeScheduler) GetStore(_ context.Context, id uint64) (*metapb.Store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.stores, func(m *metapb.Store) bool { return m.Id == id }); i >= 0 {
		return s.stores[i], nil
	}
	return nil, &client.StoreNotFound{Store: id}
}

func (s *fakeScheduler) GetAllStores(context.Context) ([]*metapb.Store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]*metapb.Store(nil), s.stores...), s.foreign
}

func (s *fakeScheduler) GetClusterConfig(context.Context) (*metapb.Cluster, error) {
	return &metapb.Cluster{Id: s.cluster, MaxPeerCount: s.replicas, XXX_unrecognized: kind.Append(nil, s.kind)}, nil
}

func (s *fakeScheduler) DecideKind(_ context.Context, wanted kind.Kind) (kind.Kind, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.questions++
	if s.kind == kind.Undecided && s.away == nil {
		s.kind = wanted
	}
	return s.kind, s.away
}

func (s *fakeScheduler) StoreHeartbeat(_ context.Context, stats *pdpb.StoreStats, _ *pdpb.StoreReport) (*pdpb.StoreHeartbeatResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beats = append(s.beats, stats)
	return &pdpb.StoreHeartbeatResponse{}, nil
}

func (s *fakeScheduler) GetRegion(context.Context, []byte) (*client.Region, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.first == nil {
		return nil, &client.NotBootstrapped{}
	}
	return &client.Region{Meta: s.first}, nil
}

// made records what a store was told to make.
type made struct {
	region   *metapb.Region
	campaign bool
	count    int
}

func newJoiner(s Scheduler, id uint64, m *made) *joiner {
	return &joiner{
		scheduler: s,
		self:      &metapb.Store{Id: id},
		bootstrap: func(r *metapb.Region, campaign bool) error {
			m.region, m.campaign, m.count = r, campaign, m.count+1
			return nil
		},
		sleep: func(ctx context.Context, _ time.Duration) error { return ctx.Err() },
	}
}

func registered(s *fakeScheduler, ids ...uint64) {
	for _, id := range ids {
		s.stores = append(s.stores, &metapb.Store{Id: id, Address: "s"})
	}
}

// Nobody asks for the first region before all its stores are there; then the one
// with the smallest id does, every store it names makes it, and only the founder
// campaigns.
func TestFirstRegionIsBornWithAllItsReplicas(t *testing.T) {
	ctx := t.Context()
	s := &fakeScheduler{replicas: 3, nextID: 100}
	makes := map[uint64]*made{4: {}, 2: {}, 9: {}, 7: {}}
	registered(s, 9, 4)
	for id, m := range makes {
		done, err := newJoiner(s, id, m).try(ctx)
		require.NoError(t, err)
		require.False(t, done)
	}
	require.Zero(t, s.asked)

	registered(s, 2, 7)
	for _, id := range []uint64{9, 7, 4} { // not up to them
		done, err := newJoiner(s, id, makes[id]).try(ctx)
		require.NoError(t, err)
		require.False(t, done)
	}
	require.Zero(t, s.asked)
	for _, id := range []uint64{2, 9, 7, 4} {
		done, err := newJoiner(s, id, makes[id]).try(ctx)
		require.NoError(t, err)
		require.True(t, done)
	}
	require.Equal(t, 1, s.asked)
	require.Len(t, s.first.Peers, 3)
	for _, id := range []uint64{2, 4, 7} {
		require.Equal(t, s.first, makes[id].region)
		require.Equal(t, id == 2, makes[id].campaign)
	}
	require.Zero(t, makes[9].count, "store 9 is not one of the three")
	seen := map[uint64]bool{s.first.Id: true}
	for _, p := range s.first.Peers {
		require.False(t, seen[p.Id], "ids are not reused")
		seen[p.Id] = true
	}
}

// The founder crashes after its request, or loses the answer: the region is made
// all the same, by everybody.
func TestLostBootstrapAnswer(t *testing.T) {
	s := &fakeScheduler{replicas: 1, lose: errors.New("connection lost")}
	registered(s, 1)
	m := &made{}
	j := newJoiner(s, 1, m)
	_, err := j.try(t.Context())
	require.Error(t, err)
	require.NoError(t, j.join(t.Context()))
	require.Equal(t, s.first, m.region)
	require.Equal(t, 1, s.asked)
}

func TestTwoFoundersOneRegion(t *testing.T) {
	s := &fakeScheduler{replicas: 1}
	registered(s, 1)
	s.first = &metapb.Region{Id: 50, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}, Peers: []*metapb.Peer{{Id: 51, StoreId: 1}}}
	m := &made{}
	j := newJoiner(s, 1, m)
	won, err := j.proposeRegion(t.Context())
	require.NoError(t, err)
	require.False(t, won)
	require.NoError(t, j.join(t.Context()))
	require.Equal(t, uint64(50), m.region.Id)
	require.False(t, m.campaign)
}

// A region that has changed since it was born cannot be made from its initial
// state.
func TestChangedRegionIsNotMade(t *testing.T) {
	s := &fakeScheduler{replicas: 1}
	registered(s, 1)
	s.first = &metapb.Region{Id: 50, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2}, Peers: []*metapb.Peer{{Id: 51, StoreId: 1}}}
	m := &made{}
	require.NoError(t, newJoiner(s, 1, m).join(t.Context()))
	require.Zero(t, m.count)
}

func TestJoinEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	s := &fakeScheduler{replicas: 3}
	require.ErrorIs(t, newJoiner(s, 1, &made{}).join(ctx), context.Canceled)
}

func openNew(t *testing.T) *dataDir {
	t.Helper()
	d, err := openDataDir(filepath.Join(t.TempDir(), "s"), Badger)
	require.NoError(t, err)
	t.Cleanup(d.Close)
	return d
}

func TestNewStoreGetsAnIDOnce(t *testing.T) {
	s := &fakeScheduler{cluster: 77, nextID: 3}
	d := openNew(t)
	first, err := identify(t.Context(), s, d, Badger, "here:1")
	require.NoError(t, err)
	require.Equal(t, ident{cluster: 77, store: 4, engine: Badger, kind: kind.Raw}, first)
	again, err := identify(t.Context(), s, d, Badger, "elsewhere:1")
	require.NoError(t, err)
	require.Equal(t, first, again)
	require.Equal(t, uint64(4), s.nextID)
}

func TestForeignSurroundingsAreRefused(t *testing.T) {
	s := &fakeScheduler{cluster: 77}
	d := openNew(t)
	_, err := identify(t.Context(), s, d, Badger, "here:1")
	require.NoError(t, err)

	var cluster *OtherCluster
	_, err = identify(t.Context(), &fakeScheduler{foreign: &client.ClusterMismatch{Found: 78}}, d, Badger, "here:1")
	require.ErrorAs(t, err, &cluster)
	require.Equal(t, OtherCluster{Dir: d.Path(), Ours: 77, Scheduler: 78}, *cluster)

	// The disk of store 9 was lost: it must not come back under another id at the
	// same address.
	s.stores = []*metapb.Store{{Id: 9, Address: "here:1"}}
	empty := openNew(t)
	before := contents(t, empty.Path())
	var taken *AddressTaken
	_, err = identify(t.Context(), s, empty, Badger, "here:1")
	require.ErrorAs(t, err, &taken)
	require.Equal(t, uint64(9), taken.Store)
	require.Equal(t, before, contents(t, empty.Path()))
}

// serveAs answers the Raft streams of other stores, as a store does until end.
func serveAs(t *testing.T, store uint64) (addr string, end func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	g := grpc.NewServer(codec.ServerOption())
	tikvpb.RegisterTikvServer(g, &raftServer{receiver: transport.NewReceiver(transport.ReceiverOptions{ClusterID: sample.cluster, StoreID: store, Incarnation: 1})})
	var serving sync.WaitGroup
	serving.Go(func() { _ = g.Serve(l) }) // ends with Stop
	end = func() {
		g.Stop()
		serving.Wait()
	}
	t.Cleanup(end)
	return l.Addr().String(), end
}

type raftServer struct {
	tikvpb.UnimplementedTikvServer
	receiver *transport.Receiver
}

func (s *raftServer) BatchRaft(stream tikvpb.Tikv_BatchRaftServer) error {
	return s.receiver.BatchRaft(stream)
}

// A store that serves already ends when it hears late that it must not run.
func TestLateRefusalEndsTheStore(t *testing.T) {
	original, _ := serveAs(t, 4)
	other, _ := serveAs(t, 9)
	free := "127.0.0.1:1"
	for name, c := range map[string]struct {
		scheduler *fakeScheduler
		at        string
		want      any
	}{
		"removed":                     {&fakeScheduler{stores: []*metapb.Store{{Id: 4, State: metapb.StoreState_Tombstone}}}, free, new(*Removed)},
		"another store has our place": {&fakeScheduler{stores: []*metapb.Store{{Id: 9, Address: other}}}, other, new(*AddressTaken)},
		"a copy of a running store":   {&fakeScheduler{stores: []*metapb.Store{{Id: 4, Address: original}}}, free, new(*RunsAlready)},
		"other cluster":               {&fakeScheduler{foreign: &client.ClusterMismatch{Found: 78}}, free, new(*OtherCluster)},
		"welcome":                     {&fakeScheduler{stores: []*metapb.Store{{Id: 9, Address: other}}}, free, nil},
		"where another store was":     {&fakeScheduler{stores: []*metapb.Store{{Id: 4, Address: other}, {Id: 9, Address: free}}}, free, nil},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, c.scheduler)
			n.serving.Store(true)
			goesOn := n.registerLate(&metapb.Store{Id: 4, Address: c.at})
			require.Equal(t, c.want == nil, goesOn)
			require.Equal(t, goesOn, n.registered.Load())
			if !goesOn {
				require.ErrorAs(t, <-n.Done(), c.want)
				return
			}
			a, err := openAddresses(n.dir)
			require.NoError(t, err)
			require.Equal(t, c.at, a.of(4))
			require.NotEmpty(t, a.of(9))
		})
	}
}

// newNode makes a store that has a directory and a transport, and nothing else.
func newNode(t *testing.T, s Scheduler) *Node {
	t.Helper()
	d, err := openDataDir(claimed(t), Badger)
	require.NoError(t, err)
	t.Cleanup(d.Close)
	a, err := openAddresses(d)
	require.NoError(t, err)
	silent := slog.New(slog.DiscardHandler)
	n := &Node{ctx: t.Context(), scheduler: s, dir: d, ident: *d.ident, addresses: a, base: silent, log: silent, done: make(chan error, 1), started: time.Now()}
	n.admission, n.level, n.reports = newAdmission(n), newLevel(n), &reporter{settings: new(keptSettings)}
	n.transport = transport.New(transport.Options{
		ClusterID: sample.cluster, StoreID: sample.store, Incarnation: n.incarnation(), Resolve: n.resolve,
		DialOptions: []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())},
	})
	t.Cleanup(func() { require.NoError(t, n.transport.Close()) })
	return n
}

// The directory knows where its store ran before it was copied, also when the scheduler
// does not answer. A store that is registered goes on.
func TestCopyIsRefusedWithoutTheScheduler(t *testing.T) {
	n := newNode(t, nil)
	n.serving.Store(true) // it does not wait
	addr, _ := serveAs(t, 4)
	self := &metapb.Store{Id: 4, Address: addr}
	require.NoError(t, n.checkDuplicate(t.Context(), self, nil))
	require.NoError(t, n.addresses.note(self))
	require.ErrorAs(t, n.checkDuplicate(t.Context(), self, nil), new(*RunsAlready))
	n.registered.Store(true)
	require.NoError(t, n.checkDuplicate(t.Context(), self, nil))
}

type writerFunc func()

func (f writerFunc) Write(text []byte) (int, error) {
	f()
	return len(text), nil
}

// The process before this one may still be draining when the store starts.
func TestStoreWaitsForItsPredecessor(t *testing.T) {
	n := newNode(t, nil)
	addr, end := serveAs(t, 4)
	self := &metapb.Store{Id: 4, Address: addr}
	require.NoError(t, n.addresses.note(self))
	n.log = slog.New(slog.NewTextHandler(writerFunc(end), nil)) // it ends when the store says that it waits
	require.NoError(t, n.checkDuplicate(t.Context(), self, nil))
}
