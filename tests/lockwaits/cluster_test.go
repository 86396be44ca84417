package lockwaits_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/tests/process"
	"github.com/flotillakv/flotilla/tests/rig"
)

// cluster talks to three stores in TiKV's protocol. Each leads the keys that begin with one of the
// digits 0, 1 and 2.
type cluster struct {
	*rig.Router
	t   *testing.T
	ctx context.Context
	ids []uint64 // by digit
}

func connect(t *testing.T, endpoint string) *cluster {
	c := &cluster{Router: rig.Plaintext(t, endpoint).Router(), t: t, ctx: rig.Context(t)}
	c.ids = slices.Sorted(maps.Keys(c.Stores))
	_, err := c.Scheduler.DecideKind(c.ctx, kind.Transactional)
	require.NoError(t, err)

	c.Split("1")
	c.Split("2")
	for digit, store := range c.ids {
		c.TransferLeader(fmt.Sprint(digit), store)
	}
	return c
}

// until repeats an attempt until it succeeds. Its pause is fixed, because it is a part of the
// measured time to report a deadlock.
func (c *cluster) until(attempt func() error) error {
	ctx, cancel := context.WithTimeout(c.ctx, wait.Deadline)
	defer cancel()
	return process.Poll(ctx, 5*time.Millisecond, attempt)
}

func (c *cluster) begin() uint64 {
	physical, logical, err := c.Scheduler.GetTS(c.ctx)
	require.NoError(c.t, err)
	return txn.Timestamp(physical, logical)
}

// ask sends one request for a lock. timeout is its wait_timeout.
func (c *cluster) ask(start uint64, key string, timeout int64) (*kvrpcpb.PessimisticLockResponse, error) {
	store, in, err := c.Route(key)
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
		store, in, err := c.Route(key)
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
	store, _, err := c.Route(key)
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
