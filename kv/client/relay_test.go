package client_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/driver"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

type (
	request  = tikvpb.BatchCommandsRequest_Request
	response = tikvpb.BatchCommandsResponse_Response
)

var errLost = errors.New("the test has lost the message")

// realStore is a cluster of one store, whose clients' messages a test can change, lose and repeat.
type realStore struct {
	*testcluster.Cluster
	locator driver.Locator
	rpc     tikvpb.TikvClient

	keyspace string // of all its clients
	client   *client.Client
}

func (s *realStore) Client() *client.Client { return s.client }

func startRealStore(t *testing.T, splits ...string) *realStore {
	s, ctx := &realStore{Cluster: testcluster.Start(t, testcluster.Stores(1))}, t.Context()
	s.client = s.Cluster.Client()
	put(ctx, t, s.Client(), "first", "")
	if len(splits) > 0 {
		s.SplitTxn(bytesOf(splits...)...)
	}
	sched, err := scheduler.New(ctx, []string{s.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	t.Cleanup(sched.Close)
	stores, err := sched.GetAllStores(ctx)
	require.NoError(t, err)
	conn, err := grpc.NewClient(stores[0].Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	s.locator, s.rpc = client.Scheduler(sched), tikvpb.NewTikvClient(conn)
	return s
}

func (s *realStore) call(ctx context.Context, q *request) (*response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.rpc.BatchCommands(ctx)
	if err != nil {
		return nil, err
	}
	if err := stream.Send(&tikvpb.BatchCommandsRequest{Requests: []*request{q}, RequestIds: []uint64{1}}); err != nil {
		return nil, err
	}
	frame, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	return frame.Responses[0], nil
}

// relay is a client and its Transport to a realStore. Its locks live for an hour, so that a slow
// machine does not let them expire.
type relay struct {
	*client.Client
	store *realStore

	mu   sync.Mutex
	hook func(ctx context.Context, q *request) (*response, error)
	sent []*request
}

func (s *realStore) relay(t *testing.T, o client.Options) *relay {
	r := &relay{store: s, hook: s.call}
	o.Transport, o.NoWatch, o.Budget, o.Keyspace = r, true, time.Minute, s.keyspace
	r.Client = client.New(s.locator, o)
	t.Cleanup(r.Close)
	return r
}

func (r *relay) Call(ctx context.Context, _ uint64, q *request) (*response, error) {
	const hour = 3_600_000
	if lock := q.GetPessimisticLock(); lock != nil {
		lock.LockTtl += hour
	}
	if prewrite := q.GetPrewrite(); prewrite != nil {
		prewrite.LockTtl += hour
	}
	r.mu.Lock()
	r.sent = append(r.sent, q)
	hook := r.hook
	r.mu.Unlock()
	return hook(ctx, q)
}

// once passes the next request that matches to handle, instead of the store.
func (r *relay) once(matches func(*request) bool, handle func(context.Context, *request) (*response, error)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next, done := r.hook, false
	r.hook = func(ctx context.Context, q *request) (*response, error) {
		r.mu.Lock()
		first := !done && matches(q)
		done = done || first
		r.mu.Unlock()
		if first {
			return handle(ctx, q)
		}
		return next(ctx, q)
	}
}

// last returns the last request that matches, or nil.
func (r *relay) last(matches func(*request) bool) (found *request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, q := range r.sent {
		if matches(q) {
			found = q
		}
	}
	return found
}

func isLock(q *request) bool     { return q.GetPessimisticLock() != nil }
func isPrewrite(q *request) bool { return q.GetPrewrite() != nil }

// expire removes a pessimistic lock, as another client does once it has expired.
func (s *realStore) expire(t *testing.T, q *request) {
	lock := q.GetPessimisticLock()
	a, err := s.rpc.KVPessimisticRollback(t.Context(), &kvrpcpb.PessimisticRollbackRequest{
		Context: lock.Context, StartVersion: lock.StartVersion, ForUpdateTs: ^uint64(0), Keys: [][]byte{lock.Mutations[0].Key},
	})
	require.NoError(t, err)
	require.Zero(t, a.Size(), "%v", a)
}

// locks returns the locks on the keys with a prefix.
func (s *realStore) locks(t *testing.T, prefix string) (locks []client.Lock) {
	now, err := s.Client().Now(t.Context())
	require.NoError(t, err)
	for l, err := range s.Client().Locks(t.Context(), []byte(prefix), []byte(prefix+"\xff"), now) {
		require.NoError(t, err)
		locks = append(locks, l)
	}
	return locks
}

func (s *realStore) awaitNoLocks(t *testing.T, prefix string) {
	t.Helper()
	wait.Until(t, "the locks are gone", func() bool { return len(s.locks(t, prefix)) == 0 })
}

// awaitWaiter returns when a transaction waits on the store for a key.
func (s *realStore) awaitWaiter(t *testing.T, key string) (found client.LockWait) {
	t.Helper()
	wait.Until(t, "a transaction waits", func() bool {
		waits, _ := s.Client().LockWaits(t.Context()) // a slow store is asked again
		for _, found = range waits {
			if string(found.Key) == key {
				return true
			}
		}
		return false
	})
	return found
}

func bytesOf(keys ...string) (all [][]byte) {
	for _, k := range keys {
		all = append(all, []byte(k))
	}
	return all
}

var (
	pessimistic = client.TxOptions{Pessimistic: true, SnapshotIsolation: true}
	noWait      = client.TxOptions{Pessimistic: true, LockWait: -1}
)

func (r *relay) begin(t *testing.T, o client.TxOptions) *client.Tx {
	t.Helper()
	tx, err := r.BeginWith(t.Context(), o)
	require.NoError(t, err)
	return tx
}

// lock returns the value that GetForUpdate has read, or "-".
func lock(t *testing.T, tx *client.Tx, key string) string {
	t.Helper()
	value, found, err := tx.GetForUpdate(t.Context(), []byte(key))
	require.NoError(t, err)
	if !found {
		return "-"
	}
	return string(value)
}

func get(t *testing.T, tx *client.Tx, key string) string {
	t.Helper()
	value, _, err := tx.Get(t.Context(), []byte(key))
	require.NoError(t, err)
	return string(value)
}

func set(t *testing.T, tx *client.Tx, value string, keys ...string) {
	t.Helper()
	for _, key := range keys {
		require.NoError(t, tx.Put([]byte(key), []byte(value)))
	}
}
