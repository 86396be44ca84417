package lockwaits_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

const patience = time.Minute

// cluster talks to three stores in TiKV's protocol. Each leads the keys that begin with one of the
// digits 0, 1 and 2.
type cluster struct {
	t         *testing.T
	ctx       context.Context
	scheduler *client.Client
	api       *admin.Client
	stores    map[uint64]tikvpb.TikvClient
	ids       []uint64 // by digit
}

func connect(t *testing.T, endpoint string) *cluster {
	ctx, cancel := context.WithTimeout(t.Context(), 5*patience)
	t.Cleanup(cancel)
	scheduler, err := client.New(ctx, []string{endpoint}, client.Options{})
	require.NoError(t, err)
	t.Cleanup(scheduler.Close)
	c := &cluster{
		t: t, ctx: ctx, scheduler: scheduler, api: admin.NewClient("http://"+endpoint, http.DefaultClient.Do), stores: map[uint64]tikvpb.TikvClient{},
	}
	_, err = scheduler.DecideKind(ctx, kind.Transactional)
	require.NoError(t, err)
	stores, err := scheduler.GetAllStores(ctx)
	require.NoError(t, err)
	for _, s := range stores {
		conn, err := grpc.NewClient(s.Address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(codec.CallOption()))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, conn.Close()) })
		c.stores[s.Id], c.ids = tikvpb.NewTikvClient(conn), append(c.ids, s.Id)
	}
	c.split("1")
	c.split("2")
	for digit, store := range c.ids {
		c.lead(fmt.Sprint(digit), store)
	}
	return c
}

// until repeats an attempt until it succeeds.
func (c *cluster) until(attempt func() error) error {
	ctx, cancel := context.WithTimeout(c.ctx, patience)
	defer cancel()
	return process.Poll(ctx, 5*time.Millisecond, attempt)
}

func (c *cluster) region(key string) (*client.Region, error) {
	r, err := c.scheduler.GetRegion(c.ctx, mvcc.EncodeKey([]byte(key)))
	if err == nil && (r == nil || r.Leader == nil) {
		err = errors.New("no leader")
	}
	return r, err
}

// route returns the leader of a key, and the context of a request to it.
func (c *cluster) route(key string) (tikvpb.TikvClient, *kvrpcpb.Context, error) {
	r, err := c.region(key)
	if err != nil {
		return nil, nil, err
	}
	return c.stores[r.Leader.StoreId], &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader}, nil
}

func (c *cluster) split(key string) {
	require.NoError(c.t, c.until(func() error {
		if r, err := c.region(key); err != nil || string(r.Meta.StartKey) == string(mvcc.EncodeKey([]byte(key))) {
			return err
		}
		store, in, err := c.route(key)
		if err == nil {
			_, err = store.SplitRegion(c.ctx, &kvrpcpb.SplitRegionRequest{Context: in, SplitKeys: [][]byte{[]byte(key)}})
		}
		return errors.Join(errors.New("not split"), err)
	}))
}

func (c *cluster) lead(key string, store uint64) {
	require.NoError(c.t, c.until(func() error {
		r, err := c.region(key)
		if err != nil || r.Leader.StoreId == store {
			return err
		}
		_, _, err = c.api.AddOperator(c.ctx, admin.OperatorRequest{Name: "transfer-leader", Region: r.Meta.Id, ToStore: store})
		return errors.Join(errors.New("not the leader"), err)
	}))
}

// merge merges the region of one key into that of another.
func (c *cluster) merge(key, into string) {
	require.NoError(c.t, c.until(func() error {
		source, err := c.region(key)
		if err != nil {
			return err
		}
		target, err := c.region(into)
		if err != nil || source.Meta.Id == target.Meta.Id {
			return err
		}
		_, _, err = c.api.AddOperator(c.ctx, admin.OperatorRequest{Name: "merge-region", Source: source.Meta.Id, Target: target.Meta.Id})
		return errors.Join(errors.New("not merged"), err)
	}))
}

func (c *cluster) begin() uint64 {
	physical, logical, err := c.scheduler.GetTS(c.ctx)
	require.NoError(c.t, err)
	return txn.Timestamp(physical, logical)
}

// ask sends one request for a lock. timeout is its wait_timeout.
func (c *cluster) ask(start uint64, key string, timeout int64) (*kvrpcpb.PessimisticLockResponse, error) {
	store, in, err := c.route(key)
	if err != nil {
		return nil, err
	}
	in.ResourceGroupTag = fmt.Append(nil, "tag of ", start)
	return store.KvPessimisticLock(c.ctx, &kvrpcpb.PessimisticLockRequest{
		Context: in, StartVersion: start, ForUpdateTs: start, PrimaryLock: []byte(key), LockTtl: 60_000, WaitTimeout: timeout,
		Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: []byte(key)}},
	})
}

// lock asks until the transaction has the lock, or is told of a deadlock.
func (c *cluster) lock(start uint64, key string) (deadlock *kvrpcpb.Deadlock, err error) {
	err = c.until(func() error {
		r, err := c.ask(start, key, 0)
		if err != nil || r.RegionError == nil && len(r.Errors) == 0 {
			return err
		}
		if len(r.Errors) == 0 || r.Errors[0].Deadlock == nil {
			return errors.New(r.String())
		}
		deadlock = r.Errors[0].Deadlock
		return nil
	})
	return deadlock, err
}

// hold begins a transaction that locks a key.
func (c *cluster) hold(key string) (start uint64) {
	start = c.begin()
	_, err := c.lock(start, key)
	require.NoError(c.t, err)
	return start
}

func (c *cluster) release(start uint64, key string) error {
	return c.until(func() error {
		store, in, err := c.route(key)
		if err != nil {
			return err
		}
		r, err := store.KVPessimisticRollback(c.ctx, &kvrpcpb.PessimisticRollbackRequest{
			Context: in, StartVersion: start, ForUpdateTs: math.MaxInt64, Keys: [][]byte{[]byte(key)},
		})
		if err == nil && r.Size() > 0 {
			err = errors.New(r.String())
		}
		return err
	})
}

// waits returns nil if the leader of a key lists a transaction as waiting.
func (c *cluster) waits(start uint64, key string) error {
	store, _, err := c.route(key)
	if err != nil {
		return err
	}
	info, err := store.GetLockWaitInfo(c.ctx, new(kvrpcpb.GetLockWaitInfoRequest))
	for _, e := range info.GetEntries() {
		if e.Txn == start {
			return nil
		}
	}
	return errors.Join(errors.New("it does not wait"), err)
}

// member is a transaction of a ring.
type member struct {
	start        uint64
	holds, wants string
	deadlock     *kvrpcpb.Deadlock
	ended        time.Time
	err          error
}

// ring lets transactions wait for each other's keys, one after the other. It returns when all have
// ended, with the time at which the last one closed the ring.
func (c *cluster) ring(size int) (members []*member, closed time.Time) {
	name := c.begin()
	key := func(i int) string { return fmt.Sprintf("%d/%d/%d", i%size%3, name, i%size) }
	for i := range size {
		members = append(members, &member{start: c.hold(key(i)), holds: key(i), wants: key(i + 1)})
	}
	var running sync.WaitGroup
	for i, m := range members {
		closed = time.Now()
		running.Go(func() {
			m.deadlock, m.err = c.lock(m.start, m.wants)
			m.ended, m.err = time.Now(), errors.Join(m.err, c.release(m.start, m.holds), c.release(m.start, m.wants))
		})
		if i < size-1 {
			require.NoError(c.t, c.until(func() error { return c.waits(m.start, m.wants) }))
		}
	}
	running.Wait()
	return members, closed
}

// victim returns the place of the one member that was told of the deadlock.
func victim(t *testing.T, members []*member) int {
	var told []int
	for i, m := range members {
		require.NoError(t, m.err)
		if m.deadlock != nil {
			told = append(told, i)
		}
	}
	require.Len(t, told, 1)
	return told[0]
}
