package etcdstore

import (
	"context"
	"errors"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// testCacheBytes holds about 20 small rows, so that tests both find and miss them.
const testCacheBytes = 4 << 10

// Cluster is a part of testcluster.Cluster.
type Cluster interface {
	Endpoint() string
	Keyspace(name string) *client.Client
	SplitTxn(keys ...[]byte)
	Advance(time.Duration)
	RunGC() client.Timestamp
	KillScheduler()
	RestartScheduler()
}

// ClusterOptions differ from the defaults where they are not zero.
type ClusterOptions struct {
	LifeTime time.Duration
	OnDisk   bool
}

// StartCluster is set in cluster_test.go.
var StartCluster func(*testing.T, ClusterOptions) Cluster

// rig is a keyspace with several regions.
type rig struct {
	Cluster
	t         *testing.T
	name      string
	kv        *client.Client
	scheduler *scheduler.Client
}

func start(t *testing.T) *rig { return startWith(t, ClusterOptions{}) }

func startWith(t *testing.T, o ClusterOptions) *rig {
	t.Parallel()
	cluster := &rig{Cluster: StartCluster(t, o), t: t}
	cluster.scheduler = must(scheduler.New(t.Context(), []string{cluster.Endpoint()}, scheduler.Options{}))
	t.Cleanup(cluster.scheduler.Close)

	r := cluster.emptyKeyspace("etcd")
	prefix := string(must(r.kv.Keyspace(t.Context())).TxnPrefix)
	for _, row := range [][]byte{keyRow([]byte("k3")), keyRow([]byte("k6")), rowKey(etcdrow.Journal)} {
		r.SplitTxn([]byte(prefix + string(row)))
	}

	require.NoError(t, Create(t.Context(), r.kv))
	return r
}

func (r *rig) emptyKeyspace(name string) *rig {
	other := *r
	other.name, other.kv = name, r.Keyspace(name)
	return &other
}

// rows returns the stored rows that have a prefix.
func (r *rig) rows(prefix ...byte) (rows []client.Pair) {
	for row, err := range must(r.kv.Begin(r.t.Context())).Range(r.t.Context(), client.Prefix(prefix)) {
		rows = append(rows, must(row, err))
	}
	return rows
}

// must returns a result that the test cannot do without.
func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func errorOf[T any](_ T, err error) error { return err }

// testStore is a store with a connection of its own.
type testStore struct {
	*Store
	t       *testing.T
	link    *link
	writer  *writer // nil if the store has all its loops
	trimmer trimmer
	skew    atomic.Int64 // a time.Duration that has passed on its monotonic clock
}

func (r *rig) connect(o client.Options) (Options, *link) {
	l := new(link)
	o.Keyspace, o.DialOptions = r.name, []grpc.DialOption{grpc.WithChainStreamInterceptor(l.intercept)}
	kv := client.New(client.Scheduler(r.scheduler), o)
	r.t.Cleanup(kv.Close)
	return Options{Client: kv, Scheduler: r.scheduler, CacheBytes: testCacheBytes}, l
}

// open returns a store with all its loops.
func (r *rig) open() *testStore {
	o, l := r.connect(client.Options{})
	s := &testStore{Store: Open(o), t: r.t, link: l}
	r.t.Cleanup(s.Close)
	return s
}

// stepped returns a store that does nothing unless the test calls its steps.
func (r *rig) stepped(options client.Options) (*testStore, *writer) {
	o, l := r.connect(options)
	s := &testStore{Store: newStore(o), t: r.t, link: l}
	s.trimmer.Store, s.boundsTimeout = s.Store, wait.Deadline
	s.expiry.now = func() time.Time { return time.Now().Add(time.Duration(s.skew.Load())) }
	s.writer = newWriter(s.Store)
	return s, s.writer
}

// manual returns a store that runs rounds only for requests, and neither folds nor trims by itself.
func (r *rig) manual() *testStore { return r.manualWith(client.Options{}) }

func (r *rig) manualWith(o client.Options) *testStore {
	s, loop := r.stepped(o)
	return s.runManually(loop)
}

func (s *testStore) runManually(loop *writer) *testStore {
	ctx, stop := context.WithCancel(s.t.Context())
	s.stop = stop
	s.t.Cleanup(s.Close)

	s.loops.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-s.roundDue:
				if s.queue.hasReads() {
					_ = loop.rounds.round(ctx) // the reads get the error
				}
			}
		}
	})
	s.loops.Go(func() { loop.run(ctx) })
	return s
}

func (q *queue) hasReads() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.reads != nil
}

func (s *testStore) latest() *state { return must(s.joinRound().wait(s.t.Context())) }

// foldAll folds the whole journal, without changing the base.
func (s *testStore) foldAll() {
	for {
		st, tx := s.latest(), must(s.kv.Begin(s.t.Context()))
		present := must(readCheckpoint(s.t.Context(), tx))
		if present.folded == st.position {
			return
		}
		must(s.fold(s.t.Context(), tx, present, st.entriesAfter(present.folded)))
	}
}

// rebase makes the present the base.
func (s *testStore) rebase() *state {
	s.nextBase.Store(new(must(readCheckpoint(s.t.Context(), must(s.kv.Begin(s.t.Context()))))))
	return s.latest()
}

func (s *testStore) foldAndTrim() {
	s.foldAll()
	require.NoError(s.t, s.trimmer.step(s.t.Context(), s.rebase()))
}

// awaitWrites waits until so many writes are in the queue.
func (s *testStore) awaitWrites(n int) {
	wait.Until(s.t, "the writes are queued", func() bool {
		s.queue.mu.Lock()
		defer s.queue.mu.Unlock()
		return len(s.queue.writes[urgent])+len(s.queue.writes[ordinary]) == n
	})
}

func (s *testStore) put(key, value string) (revision int64) {
	return must(s.Put(s.t.Context(), putOp(key, value).GetRequestPut())).Header.Revision
}

// get returns nil for a missing key.
func (s *testStore) get(key string) *mvccpb.KeyValue {
	if kvs := must(s.Range(s.t.Context(), &pb.RangeRequest{Key: []byte(key)})).Kvs; len(kvs) > 0 {
		return kvs[0]
	}
	return nil
}

func (s *testStore) compact(revision int64) {
	must(s.Compact(s.t.Context(), &pb.CompactionRequest{Revision: revision}))
}

// eventsFrom returns the events up to the latest revision, with their previous values.
func (s *testStore) eventsFrom(from int64) (all []*mvccpb.Event, _ error) {
	for last := s.latest().revision; from <= last; {
		events, next, err := s.Events(s.t.Context(), from)
		if err != nil {
			return nil, err
		}
		require.Greater(s.t, next, from)

		for len(events) > 0 {
			n := sort.Search(len(events), func(i int) bool { return events[i].Kv.ModRevision > events[0].Kv.ModRevision })
			complete := events[:n]
			if slices.ContainsFunc(complete, LacksPrevious) {
				if complete, err = s.WithPrevious(s.t.Context(), complete, 8*rowOverhead); err != nil {
					return nil, err
				}
			}
			all, events = append(all, complete...), events[len(complete):]
		}
		from = next
	}
	return all, nil
}

func putOp(key, value string) *pb.RequestOp {
	put := &pb.PutRequest{Key: []byte(key), Value: []byte(value)}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
}

func rangeOp(req *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: req}}
}

func allKeys() *pb.RangeRequest { return &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}} }

// link observes and disturbs the commands of one client.
type link struct {
	beforeCommit atomic.Pointer[func()] // runs before each prewrite is sent
	beforeTurn   atomic.Pointer[func()] // the same for a commit of only the row of claims
	afterScan    atomic.Pointer[func()]
	loseCommits  atomic.Bool // the responses to prewrites break the stream
	beforeGet    atomic.Pointer[func()]
	failGets     atomic.Bool
	scannedRows  atomic.Int64 // including those that the stores have only counted
	scannedBytes atomic.Int64
	lockTTL      atomic.Int64 // of the last prewrite, in milliseconds
	dropHints    atomic.Bool  // as for a store of an earlier release
	readsBefore  atomic.Pointer[snapshotShift]
	scanStarts   sync.Map // the first rows of the scans that were sent
}

// snapshotShift makes the reads with a timestamp below until miss the commits from at on.
type snapshotShift struct{ at, until client.Timestamp }

func (s *snapshotShift) apply(req *tikvpb.BatchCommandsRequest_Request) {
	shift := func(version *uint64) {
		if *version < uint64(s.until) {
			*version = min(*version, uint64(s.at))
		}
	}

	switch {
	case req.GetGet() != nil:
		shift(&req.GetGet().Version)
	case req.GetBatchGet() != nil:
		shift(&req.GetBatchGet().Version)
	case req.GetScan() != nil:
		shift(&req.GetScan().Version)
	}
}

func (l *link) intercept(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	return linkStream{stream, l}, err
}

type linkStream struct {
	grpc.ClientStream
	*link
}

func (s linkStream) SendMsg(m any) error {
	frame, _ := m.(*tikvpb.BatchCommandsRequest)
	for _, req := range frame.GetRequests() {
		if start := req.GetScan().GetStartKey(); len(start) > 0 {
			s.scanStarts.Store(string(start[4:]), true)
			if s.dropHints.Load() {
				req.GetScan().XXX_unrecognized = nil
			}
		}

		if shift := s.readsBefore.Load(); shift != nil {
			shift.apply(req)
		}

		if hook := s.beforeGet.Load(); hook != nil && req.GetGet() != nil {
			(*hook)()
		}

		if prewrite := req.GetPrewrite(); prewrite != nil {
			s.lockTTL.Store(int64(prewrite.LockTtl))
			hooks := map[byte]*func(){etcdrow.Journal: s.beforeCommit.Load(), etcdrow.Turn: s.beforeTurn.Load()}
			if hook := hooks[prewrite.PrimaryLock[4]]; hook != nil {
				(*hook)()
			}
		}
	}
	return s.ClientStream.SendMsg(m)
}

func (s linkStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	frame, _ := m.(*tikvpb.BatchCommandsResponse)
	for _, resp := range frame.GetResponses() {
		s.scannedRows.Add(int64(len(resp.GetScan().GetPairs())) + int64(extpb.ScanResponse(resp.GetScan()).Skipped()))
		s.scannedBytes.Add(int64(resp.GetScan().Size()))
		if hook := s.afterScan.Load(); hook != nil && resp.GetScan() != nil {
			(*hook)()
		}
		if resp.GetPrewrite() != nil && s.loseCommits.Load() {
			return errors.New("the response is lost")
		}
		if get := resp.GetGet(); get != nil && s.failGets.Load() {
			get.Error = &kvrpcpb.KeyError{Abort: "the read has failed"}
		}
	}
	return err
}
