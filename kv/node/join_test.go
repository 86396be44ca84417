package node

import (
	"bytes"
	"context"
	"fmt"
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

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/transport"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// fakeScheduler is what a scheduler does for stores that join. What it does not
// have, panics.
type fakeScheduler struct {
	Scheduler

	mu      sync.Mutex
	cluster uint64
	nextID  uint64
	stores  []*metapb.Store
	beats   []*pdpb.StoreStats
	foreign error // what a client says that has found another cluster's

	kind  kind.Kind // of the cluster; empty: the scheduler's release has none
	level uint64    // in force
}

func (s *fakeScheduler) ClusterID() uint64 { return s.cluster }

func (s *fakeScheduler) AllocID(_ context.Context, count uint32) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.nextID + 1
	s.nextID += uint64(count)
	return first, nil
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
	return &metapb.Cluster{Id: s.cluster, XXX_unrecognized: kind.AppendInForce(kind.Append(nil, s.kind), s.level)}, nil
}

func (s *fakeScheduler) DecideKind(_ context.Context, wanted kind.Kind) (kind.Kind, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.kind == kind.Undecided {
		s.kind = wanted
	}
	return s.kind, nil
}

func (s *fakeScheduler) StoreHeartbeat(_ context.Context, stats *pdpb.StoreStats, _ *pdpb.StoreReport) (*pdpb.StoreHeartbeatResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beats = append(s.beats, stats)
	return &pdpb.StoreHeartbeatResponse{}, nil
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

// A release without kinds, and one with them, made these clusters.
func TestNewStoreTakesTheClustersKind(t *testing.T) {
	for cluster, want := range map[kind.Kind]kind.Kind{
		"": kind.Raw, kind.Raw: kind.Raw, kind.Undecided: kind.Undecided, kind.Transactional: kind.Transactional,
	} {
		t.Run(fmt.Sprintf("%q", cluster), func(t *testing.T) {
			d := openNew(t)
			i, err := identify(t.Context(), &fakeScheduler{cluster: 77, kind: cluster}, d, Badger, "here:1")
			require.NoError(t, err)
			require.Equal(t, want, i.kind)
		})
	}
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
			a, err := openAddressBook(n.dir.Dir)
			require.NoError(t, err)
			require.Equal(t, c.at, a.Of(4))
			require.NotEmpty(t, a.Of(9))
		})
	}
}

// newNode makes a store that has a directory and a transport, and nothing else.
func newNode(t *testing.T, s Scheduler) *Node {
	t.Helper()
	d, err := openDataDir(claimed(t), Badger)
	require.NoError(t, err)
	t.Cleanup(d.Close)
	a, err := openAddressBook(d.Dir)
	require.NoError(t, err)
	silent := slog.New(slog.DiscardHandler)
	n := &Node{ctx: t.Context(), scheduler: s, dir: d, ident: *d.ident, addresses: a, base: silent, log: silent, done: make(chan error, 1), started: time.Now()}
	n.engine, n.reports = memdb.New(memdb.Options{}), &reporter{settings: new(keptSettings)}
	n.openGuards()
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
	n := newNode(t, &fakeScheduler{})
	n.serving.Store(true) // it does not wait
	addr, _ := serveAs(t, 4)
	self := &metapb.Store{Id: 4, Address: addr}
	require.NoError(t, n.checkDuplicate(t.Context(), self, nil))
	require.NoError(t, n.addresses.Note(self))
	require.ErrorAs(t, n.checkDuplicate(t.Context(), self, nil), new(*RunsAlready))
	n.registered.Store(true)
	require.NoError(t, n.checkDuplicate(t.Context(), self, nil))
}

// onText is a log that calls a function when a line has a text.
type onText struct {
	text string
	call func()
}

func (o onText) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(o.text)) {
		o.call()
	}
	return len(line), nil
}

// The process before this one may still be draining when the store starts.
func TestStoreWaitsForItsPredecessor(t *testing.T) {
	t.Parallel()
	n := newNode(t, &fakeScheduler{})
	addr, end := serveAs(t, 4)
	self := &metapb.Store{Id: 4, Address: addr}
	require.NoError(t, n.addresses.Note(self))
	n.log = slog.New(slog.NewTextHandler(onText{"waiting for it to exit", end}, nil))
	require.NoError(t, n.checkDuplicate(t.Context(), self, nil))
}
