package server_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/internal/lockwait"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
)

// standstill is a world in which no wait for a lock times out, however slow the machine is.
type standstill struct{ env.Env }

func (standstill) Now() time.Time { return time.Unix(1e9, 0) }

func (standstill) NewEvent() env.Event { return env.NewEvent(env.Real()) }

func (s standstill) Sleep(ctx context.Context, d time.Duration) error {
	if d == time.Second {
		d = time.Hour
	}
	return s.Env.Sleep(ctx, d)
}

// startPatient serves a store whose requests wait for locks without end.
func startPatient(t *testing.T, limits server.Limits) *rig {
	r := start(t, func(o *server.Options) {
		o.Limits, o.Txn = limits, txn.New(o.Backend, txn.Options{Env: standstill{env.Real()}, Locks: memlock.NewTable(0)})
	})
	r.mustLock(t, ms(1), "k")
	return r
}

func waitingLock(start uint64, key string) *kvrpcpb.PessimisticLockRequest {
	return &kvrpcpb.PessimisticLockRequest{
		Context: kctx(), StartVersion: start, ForUpdateTs: start, PrimaryLock: []byte(key), LockTtl: 3000,
		Mutations:  []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: []byte(key)}},
		WakeUpMode: kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock,
	}
}

func waitingLockCmd(req *kvrpcpb.PessimisticLockRequest) *tikvpb.BatchCommandsRequest_Request {
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_PessimisticLock{PessimisticLock: req}}
}

func (r *rig) mustLock(t *testing.T, start uint64, key string) {
	t.Helper()
	require.Empty(t, ask[kvrpcpb.PessimisticLockResponse](t, unaryDoor(r), waitingLock(start, key)).Errors)
}

func releaseCmd(start uint64, key string) *tikvpb.BatchCommandsRequest_Request {
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_PessimisticRollback{
		PessimisticRollback: &kvrpcpb.PessimisticRollbackRequest{Context: kctx(), StartVersion: start, ForUpdateTs: math.MaxInt64, Keys: keys(key)},
	}}
}

// awaitWaiters returns the store's waits when there are n.
func (r *rig) awaitWaiters(t *testing.T, n int) (info *kvrpcpb.GetLockWaitInfoResponse) {
	t.Helper()
	wait.Until(t, "the expected number of requests wait", func() bool {
		info, _ = r.GetLockWaitInfo(t.Context(), new(kvrpcpb.GetLockWaitInfoRequest))
		return info != nil && len(info.Entries) == n
	})
	return info
}

func TestEveryEndOfALockWakesItsWaiter(t *testing.T) {
	written := func(onePhase bool) *kvrpcpb.PrewriteRequest {
		p := prewrite(ms(1), "k", "new")
		p.ForUpdateTs, p.PessimisticActions = ms(1), []kvrpcpb.PrewriteRequest_PessimisticAction{kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK}
		p.TryOnePc, p.MaxCommitTs = onePhase, ms(100)
		return p
	}
	for name, c := range map[string]struct {
		end   func(t *testing.T, call caller)
		value string
	}{
		"commit": {value: "new", end: func(t *testing.T, call caller) {
			ask[kvrpcpb.PrewriteResponse](t, call, written(false))
			ask[kvrpcpb.CommitResponse](t, call, &kvrpcpb.CommitRequest{Context: kctx(), StartVersion: ms(1), CommitVersion: ms(9), Keys: keys("k")})
		}},
		"one phase": {value: "new", end: func(t *testing.T, call caller) {
			require.NotZero(t, ask[kvrpcpb.PrewriteResponse](t, call, written(true)).OnePcCommitTs)
		}},
		"pessimistic rollback": {end: func(t *testing.T, call caller) {
			ask[kvrpcpb.PessimisticRollbackResponse](t, call, releaseCmd(ms(1), "k").GetPessimisticRollback())
		}},
		"rollback": {end: func(t *testing.T, call caller) {
			ask[kvrpcpb.BatchRollbackResponse](t, call, &kvrpcpb.BatchRollbackRequest{Context: kctx(), StartVersion: ms(1), Keys: keys("k")})
		}},
		"resolve": {end: func(t *testing.T, call caller) {
			ask[kvrpcpb.ResolveLockResponse](t, call, &kvrpcpb.ResolveLockRequest{Context: kctx(), StartVersion: ms(1)})
		}},
		"expiry": {end: func(t *testing.T, call caller) {
			ask[kvrpcpb.CheckTxnStatusResponse](t, call, &kvrpcpb.CheckTxnStatusRequest{
				Context: kctx(), PrimaryKey: []byte("k"), LockTs: ms(1), CurrentTs: ms(5000), ResolvingPessimisticLock: true,
			})
		}},
		"range deletion": {end: func(t *testing.T, call caller) {
			ask[kvrpcpb.DeleteRangeResponse](t, call, &kvrpcpb.DeleteRangeRequest{Context: kctx(), StartKey: []byte("a"), EndKey: []byte("z")})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r := startPatient(t, server.Limits{})
			l, req := r.open(t), waitingLock(ms(2), "k")
			req.ReturnValues = true
			id := l.send(waitingLockCmd(req))
			r.awaitWaiters(t, 1)
			c.end(t, streamDoor(r.open(t)))
			granted := l.collect(1)[id].GetPessimisticLock()
			require.Empty(t, granted.Errors)
			require.Equal(t, c.value, string(granted.Results[0].Value))
		})
	}
}

func TestOneStreamCarriesCommandsWhileOneOfThemWaits(t *testing.T) {
	const frames, each = 100, 100
	r := startPatient(t, server.Limits{StreamCommands: 2 * each})
	l := r.open(t)
	frame := func(f int) (commands []*tikvpb.BatchCommandsRequest_Request) {
		for i := range each / 4 {
			key, start := fmt.Sprint(f, "/", i), ms(uint64(10+f))
			commands = append(commands,
				&tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Get{Get: get(start, "k")}},
				&tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Prewrite{Prewrite: prewrite(start, "p"+key, "v")}},
				waitingLockCmd(waitingLock(start, "l"+key)), releaseCmd(start-ms(1), fmt.Sprint("l", f-1, "/", i)))
		}
		return commands
	}
	var waiter uint64
	for f := range frames {
		if commands := frame(f); f == 0 {
			waiter = l.send(append(commands, waitingLockCmd(waitingLock(ms(2), "k")))...) + each
			r.awaitWaiters(t, 1)
		} else {
			l.send(commands...)
		}
		for id, a := range l.collect(each) {
			require.NotEqual(t, waiter, id)
			require.NotContains(t, a.String(), "error")
		}
	}
	l.send(releaseCmd(ms(1), "k"))
	require.Empty(t, l.collect(2)[waiter].GetPessimisticLock().Errors)
}

// The request that frees the key must be able to come in, however many wait for it.
func TestWaitersTakeNoRoomFromOtherRequests(t *testing.T) {
	const onStream = 10
	r := startPatient(t, server.Limits{StreamCommands: 3})
	l := r.open(t)
	for i := range onStream {
		l.send(waitingLockCmd(waitingLock(ms(uint64(2+i)), "k")))
		r.awaitWaiters(t, i+1)
		wait.Until(t, "the request's memory is released", func() bool { return r.server.RequestBytes() == 0 })
	}
	unary := make(chan error)
	go func() {
		_, err := r.KvPessimisticLock(t.Context(), waitingLock(ms(2+onStream), "k"))
		unary <- err
	}()
	r.awaitWaiters(t, onStream+1)
	wait.Until(t, "the request's memory is released", func() bool { return r.server.RequestBytes() == 0 })
	for i := range uint64(onStream) {
		l.send(releaseCmd(ms(1+i), "k"))
		require.Empty(t, l.collect(2)[1+i].GetPessimisticLock().Errors)
	}
	l.call(releaseCmd(ms(1+onStream), "k"))
	require.NoError(t, <-unary)
	wait.Until(t, "the request's memory is released", func() bool { return r.server.RequestBytes() == 0 })
}

func TestWaitersDoNotHoldUpAStoreThatStops(t *testing.T) {
	r := startPatient(t, server.Limits{})
	l := r.open(t)
	id := l.send(waitingLockCmd(waitingLock(ms(2), "k")))
	r.awaitWaiters(t, 1)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, r.server.Drain(ctx))
	require.Contains(t, l.collect(1)[id].GetPessimisticLock().RegionError.GetMessage(), "stopping")
}

// Another store may have led the region in between, and changed the lock.
func TestAWaiterEndsWithItsTerm(t *testing.T) {
	r := startPatient(t, server.Limits{})
	l := r.open(t)
	id := l.send(waitingLockCmd(waitingLock(ms(2), "k")))
	r.awaitWaiters(t, 1)
	r.local.Change(local.WholeRange(regionID, peerID, storeID), 3)
	require.NotNil(t, l.collect(1)[id].GetPessimisticLock().RegionError)
}

func TestAWaiterLeavesWithItsClient(t *testing.T) {
	r := startPatient(t, server.Limits{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stream, err := r.BatchCommands(ctx)
	require.NoError(t, err)
	req := waitingLock(ms(2), "k")
	req.Context.ResourceGroupTag = []byte(strings.Repeat("t", 2000))
	(&lane{Tikv_BatchCommandsClient: stream, t: t}).send(waitingLockCmd(req))
	entry := r.awaitWaiters(t, 1).Entries[0]
	require.Equal(t, []any{ms(2), ms(1), "k", 1024}, []any{entry.Txn, entry.WaitForTxn, string(entry.Key), len(entry.ResourceGroupTag)})
	cancel()
	r.awaitWaiters(t, 0)
}

func TestAWaitForALockIsAPhaseOfItsOwn(t *testing.T) {
	r := startTraced(t, nil)
	r.mustLock(t, ms(1), "k")
	req := waitingLock(ms(2), "k")
	req.WaitTimeout = 200
	wait.Until(t, "a slow request shows its wait for the lock", func() bool { // on a slow machine the time may be over before the request waits
		r.open(t).call(waitingLockCmd(req))
		return slices.ContainsFunc(r.recorded(), func(s *inspectpb.SlowRequest) bool { return s.PhaseNanos[phase.Lock] > int64(100*time.Millisecond) })
	})
}

func TestATimeoutSaysHowLongTheHolderHasBeenThere(t *testing.T) {
	failure, _ := txnwire.KeyError(&lockwait.Timeout{Unchanged: 40 * time.Millisecond})
	require.EqualValues(t, 40, failure.Locked.DurationToLastUpdateMs)
}

func TestAWaitThatTimesOutNamesTheLock(t *testing.T) {
	for asked, kept := range map[int64]time.Duration{math.MinInt64: 0, -1: 0, 0: time.Second, 150: 150 * time.Millisecond, math.MaxInt64: time.Second} {
		require.Equal(t, kept, txnwire.Wait(&kvrpcpb.PessimisticLockRequest{WaitTimeout: asked}, nil).Timeout)
	}
	eachDoor(t, nil, func(t *testing.T, call caller) {
		require.Empty(t, ask[kvrpcpb.PessimisticLockResponse](t, call, waitingLock(ms(1), "k")).Errors)
		for _, timeout := range []int64{-1, 30} {
			req, began := waitingLock(ms(2), "k"), time.Now()
			req.WaitTimeout = timeout
			failed := ask[kvrpcpb.PessimisticLockResponse](t, call, req)
			require.GreaterOrEqual(t, time.Since(began).Milliseconds(), timeout)
			require.Equal(t, kvrpcpb.PessimisticLockKeyResultType_LockResultFailed, failed.Results[0].Type)
			require.Equal(t, &kvrpcpb.LockInfo{
				PrimaryLock: []byte("k"), LockVersion: ms(1), Key: []byte("k"), LockTtl: 3000, LockType: kvrpcpb.Op_PessimisticLock, LockForUpdateTs: ms(1),
			}, failed.Errors[0].Locked)
		}
	})
}
