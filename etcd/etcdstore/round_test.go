package etcdstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// create returns a transaction that puts a key unless it exists, and otherwise reads it.
func create(key, value string) *pb.TxnRequest {
	return &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: []byte(key), Target: pb.Compare_VERSION}},
		Success: []*pb.RequestOp{putOp(key, value)},
		Failure: []*pb.RequestOp{rangeOp(&pb.RangeRequest{Key: []byte(key)})},
	}
}

type txnResult struct {
	*pb.TxnResponse
	err error
}

// enqueue queues transactions in order on a stepped store. The function runs rounds until all are done.
func enqueue(s *testStore, loop *writer, requests ...*pb.TxnRequest) func() []txnResult {
	results := make([]txnResult, len(requests))
	var callers sync.WaitGroup
	for i, req := range requests {
		callers.Go(func() { results[i].TxnResponse, results[i].err = s.Txn(s.t.Context(), req) })
		s.awaitWrites(i + 1)
	}

	return func() []txnResult {
		for s.queue.hasWrites() {
			must(loop.step(s.t.Context()))
		}
		callers.Wait()
		return results
	}
}

func operations(ops ...*pb.RequestOp) *pb.TxnRequest { return &pb.TxnRequest{Success: ops} }

func nested(ops ...*pb.RequestOp) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: operations(ops...)}}
}

func TestConcurrentWritesGetConsecutiveRevisions(t *testing.T) {
	r := start(t)
	stores := []*testStore{r.open(), r.open(), r.open()}

	var revisions sync.Map
	var writers sync.WaitGroup
	for i := range 12 {
		writers.Go(func() {
			for range 50 {
				revision := stores[i%3].put("k", "v")
				_, repeated := revisions.LoadOrStore(revision, true)
				assert.False(t, repeated)
				assert.GreaterOrEqual(t, stores[(i+1)%3].get("k").ModRevision, revision)
			}
		})
	}
	writers.Wait()

	for _, s := range stores {
		wait.Until(t, "the tail is folded and dropped", func() bool { return s.Stats().TailBytes == 0 })
		require.EqualValues(t, 600, s.get("k").Version)
		require.EqualValues(t, 601, s.Head().Revision)
	}
}

func TestFailedComparisonWaitsForTheCommitOfItsBatch(t *testing.T) {
	r := start(t)
	s, loop := r.stepped(client.Options{})
	other := r.manual()
	s.link.beforeCommit.Store(new(sync.OnceFunc(func() { other.put("k", "winner") })))

	for _, result := range enqueue(s, loop, create("k", "loser"), create("k", "second"))() {
		require.NoError(t, result.err)
		require.False(t, result.Succeeded)
		require.Equal(t, "winner", string(result.Responses[0].GetResponseRange().Kvs[0].Value))
	}
}

func TestLateWriteThatChangesNothingIsNotStale(t *testing.T) {
	r := start(t)
	s, loop := r.stepped(client.Options{})
	other := r.manual()
	other.put("k", "old")
	require.NoError(t, loop.rounds.round(t.Context()))

	finish := make(chan func() []txnResult, 1)
	s.link.afterScan.Store(new(sync.OnceFunc(func() {
		other.put("k", "new")
		finish <- enqueue(s, loop, create("k", "v"))
	})))
	loop.turn.losses = 1 // so that it takes a step without writes
	must(loop.step(t.Context()))

	require.Equal(t, "new", string((<-finish)()[0].Responses[0].GetResponseRange().Kvs[0].Value))
}

func TestWriteReadsAnUncommittedRevisionOfItsBatch(t *testing.T) {
	s, loop := start(t).stepped(client.Options{})
	reader := operations(putOp("k", "c"), rangeOp(&pb.RangeRequest{Key: []byte("k"), Revision: 2}))

	result := enqueue(s, loop, operations(putOp("k", "a")), operations(putOp("k", "b")), reader)()[2]
	require.NoError(t, result.err)
	require.Equal(t, "a", string(result.Responses[1].GetResponseRange().Kvs[0].Value))
}

func TestFailedWriteLeavesNothingInItsBatch(t *testing.T) {
	r := start(t)
	s, loop := r.stepped(client.Options{})

	// etcd's checks miss this overlap, and its evaluator panics.
	keep := putOp("k", "")
	keep.GetRequestPut().IgnoreValue = true
	deleteAll := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{
		RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte("a"), RangeEnd: []byte{0}},
	}}

	results := enqueue(s, loop,
		operations(putOp("k", "a")),
		operations(putOp("k", "b"), putOp("new", "b"), putOp(strings.Repeat("k", MaxKey+1), "")),
		operations(deleteAll, keep),
		operations(putOp("k", "c"), putOp("new", "c")),
	)()
	require.ErrorIs(t, results[1].err, errLongKey)
	require.ErrorIs(t, results[2].err, errPanicked)
	require.Equal(t, []string{"2 k >a", "3 k a>c", "3 new >c"}, describe(must(r.manual().eventsFrom(1))))
}

func TestFetchedValueIsDroppedWhenTheBasePassesIt(t *testing.T) {
	r := start(t)
	s, loop := r.stepped(client.Options{})
	require.NoError(t, loop.rounds.round(t.Context()))
	finish := enqueue(s, loop, create("k", "late")) // has fetched that the key is missing

	other := r.manual()
	other.put("k", "first")
	other.foldAll()
	s.nextBase.Store(&other.rebase().base)

	require.False(t, finish()[0].Succeeded)
}

// A caller needs only the permission to read for it, so it must not be able to delay a round.
func TestNestedReadIsNoWrite(t *testing.T) {
	s := start(t).manual()
	s.put("k", "v")

	// The hold runs within the evaluation.
	ctx := WithHold(t.Context(), func(int) error {
		limited, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		return errorOf(s.Sync(limited))
	})
	resp, err := s.Txn(ctx, operations(nested(rangeOp(allKeys()))))
	require.NoError(t, err)
	require.Len(t, resp.Responses[0].GetResponseTxn().Responses[0].GetResponseRange().Kvs, 1)
}

func TestEventsOfAKeyThatChangesTwiceInOneRevision(t *testing.T) {
	s := start(t).manual()
	s.put("a", "old")

	all := &pb.DeleteRangeRequest{Key: []byte("a"), RangeEnd: []byte("c")}
	remove := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: all}}
	must(s.Txn(t.Context(), operations(nested(putOp("a", "new"), putOp("b", "new")), nested(remove))))
	require.Equal(t, []string{"3 a old>new", "3 b >new", "3 a old>", "3 b >"}, describe(must(s.eventsFrom(3))))
}

func TestReadErrorIsNoFailedComparison(t *testing.T) {
	r := start(t)
	s, loop := r.stepped(client.Options{}) // it has no state, so the round itself reads the key
	s.link.failGets.Store(true)

	req := create("k", "v")
	req.Failure = nil
	require.ErrorContains(t, enqueue(s, loop, req)()[0].err, "the read has failed")
	require.Nil(t, r.manual().get("k"))
}

func TestWriteWithLostResponseHappensOnce(t *testing.T) {
	r := start(t)
	s := r.manualWith(client.Options{Budget: time.Second})
	wait.NoError(t, "the store is connected", func() error { return errorOf(s.Sync(t.Context())) })
	s.link.loseCommits.Store(true)

	// On a busy machine, Settle may use up its budget too. Another write must then show that it works.
	wait.Until(t, "the outcome of a write is known", func() bool {
		key := rand.Text()
		resp, err := s.Txn(t.Context(), create(key, "v"))
		require.EqualValues(t, 1, r.manual().get(key).Version)
		if client.IsOutcomeUnknown(err) {
			return false
		}

		require.NoError(t, err)
		require.True(t, resp.Succeeded)
		return true
	})
}

func TestStoreThatSleptThroughATrimWritesAtTheEnd(t *testing.T) {
	r := start(t)
	sleeper, other := r.manual(), r.manual()
	overtake := func() {
		other.put("k", "other")
		other.compact(other.put("last", "other"))
		other.foldAndTrim()
		assert.Len(t, r.rows(etcdrow.Journal), 2)
	}

	sleeper.put("k", "first")
	overtake()
	require.EqualValues(t, 5, sleeper.put("k", "between two rounds"))

	sleeper.link.beforeCommit.Store(new(sync.OnceFunc(overtake)))
	require.EqualValues(t, 8, sleeper.put("k", "within a round"))
	require.EqualValues(t, 5, other.get("k").Version)
	require.EqualValues(t, 5, sleeper.get("k").Version)
}

func TestDistantStoreGetsItsTurn(t *testing.T) {
	r := start(t)
	near, distant := r.open(), r.open()

	// Each commit of the distant store travels until the near one has written, or is held back.
	distant.link.beforeCommit.Store(new(func() {
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Millisecond)
		defer cancel()
		for ctx.Err() == nil {
			_, _ = near.Put(ctx, &pb.PutRequest{Key: []byte("near")})
		}
	}))

	ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
	defer cancel()
	for range 5 {
		require.NoError(t, errorOf(distant.Put(ctx, &pb.PutRequest{Key: []byte("distant")})))
	}
	near.put("near", "v")
}

func TestClaimOfADeadStoreEnds(t *testing.T) {
	r := start(t)
	s := r.open()
	s.latest()
	must(r.kv.Txn().Put(t.Context(), rowKey(etcdrow.Turn), rowValue(nil, 100, 1)))

	s.put("k", "v")
	require.Empty(t, r.rows(etcdrow.Turn))
}

func TestLargeWrites(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.thresholds.KeptDeletionBytes = math.MaxInt // so that a deletion is as large as its values
	value := make([]byte, 1<<20)

	var keys int
	for ; s.Stats().TailBytes < maxTailBytes; keys++ {
		if keys < 8 { // so that compression cannot hide their size
			must(rand.Read(value))
		} else {
			clear(value)
		}
		s.put(fmt.Sprintf("k%02d", keys), string(value))
	}

	// The tail is full, so a write waits for a fold. Reads and a takeover do not.
	written := make(chan error, 1)
	go func() {
		written <- errorOf(s.Put(t.Context(), &pb.PutRequest{Key: []byte("held"), Value: []byte("v")}))
	}()
	s.awaitWrites(1)
	s.takeOver()
	require.Nil(t, s.get("held"))
	s.foldAndTrim()
	require.NoError(t, <-written)
	last := s.latest().revision

	_, err := s.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})
	require.ErrorIs(t, err, errTooManyChanges)

	tooMuch := errors.New("too much")
	limited := WithHold(t.Context(), func(total int) error {
		if total > 3<<20 {
			return tooMuch
		}
		return nil
	})
	require.ErrorIs(t, errorOf(s.Range(limited, allKeys())), tooMuch)

	streamed := 0
	require.NoError(t, s.RangeStream(limited, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte{0}, Limit: 9},
		func(chunk *pb.RangeResponse) error {
			streamed += len(chunk.Kvs)
			require.True(t, chunk.Header == nil || chunk.Count == int64(keys))
			return nil
		}))
	require.Equal(t, 9, streamed)

	// This entry exceeds the cluster's largest value, and its revision is not divided.
	must(s.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("k08")}))
	events, next, err := r.manual().Events(t.Context(), last+1)
	require.NoError(t, err)
	require.Len(t, events, 8)
	require.Equal(t, last+2, next)
}

func TestLocksLastLongerAfterTheyHaveExpired(t *testing.T) {
	s := start(t).manual()
	err := s.withBriefLocks(must(s.kv.Begin(t.Context())), func() error {
		<-time.After(briefLocks + time.Millisecond)
		return client.ErrConflict
	})
	require.ErrorIs(t, err, client.ErrConflict)

	value := make([]byte, 3<<20)
	must(rand.Read(value))
	s.put("k", string(value))
	require.GreaterOrEqual(t, s.link.lockTTL.Load(), (10 * time.Second).Milliseconds())
}

func TestOutageOfTheScheduler(t *testing.T) {
	r := start(t)
	s := r.open()
	s.put("k", "v")
	require.Nil(t, s.get("missing"))

	r.KillScheduler()
	wait.Until(t, "the head reports the outage", func() bool { return s.Head().Err != nil })
	require.Len(t, must(s.Range(t.Context(), &pb.RangeRequest{Key: []byte("k"), Serializable: true})).Kvs, 1)

	r.RestartScheduler()
	wait.NoError(t, "rounds succeed", func() error { return s.Head().Err })
	require.EqualValues(t, 3, s.put("k", "v"))

	s.Close()
	require.Equal(t, rpctypes.ErrGRPCStopped, errorOf(s.Sync(t.Context())))
	require.Equal(t, rpctypes.ErrGRPCStopped, errorOf(s.Txn(t.Context(), create("k", "v"))))
}

func TestTurnEndsWhenItsWriteIsCanceled(t *testing.T) {
	r := start(t)
	s, loop := r.stepped(client.Options{})
	require.NoError(t, loop.rounds.round(t.Context()))
	for range lossesBeforeClaim {
		loop.turn.lost(t.Context(), s.kv, 1, time.Second)
	}
	require.Len(t, r.rows(etcdrow.Turn), 1)

	must(loop.step(t.Context()))
	require.Empty(t, r.rows(etcdrow.Turn))
}

func TestABatchGrowsWithTheWaitOfItsWrites(t *testing.T) {
	s := start(t).manual()
	for name, fill := range map[string]func(*entry){
		"time":  func(e *entry) { e.arrived = time.Now().Add(-batchTime) },
		"bytes": func(e *entry) { e.arrived, e.size = time.Now(), e.size+batchBytes },
	} {
		for waited, want := range map[time.Duration]int{0: 1, time.Minute: 3} {
			b := newBatch(s.latest(), 1, s.latest().version)
			var writes []*write
			for range 3 {
				writes = append(writes, &write{
					evaluation: s.newEvaluation(t.Context()), queued: b.entry.arrived.Add(-waited),
					evaluate: func(*evaluation) error { fill(b.entry); return nil },
				})
			}
			require.Equal(t, want, b.take(writes), "%s after %v", name, waited)
		}
	}
}

func TestWritesThatHaveLostTheirFetchedRowsShareOneRead(t *testing.T) {
	r := start(t)
	other := r.manual()
	s, loop := r.stepped(client.Options{})
	other.put("b", "old")
	other.foldAll()
	require.NoError(t, loop.rounds.round(t.Context()))

	s.SetCacheBytes(0)
	finish := enqueue(s, loop, create("a", "1"), create("b", "2"), create("c", "3"), create("c", "4"))
	other.put("other", "v")
	other.foldAll()
	s.mustReload.Store(true)
	s.SetCacheBytes(1 << 20)
	require.NoError(t, loop.rounds.round(t.Context()))

	s.link.failGets.Store(true) // only those of single rows
	var created []bool
	for _, result := range finish() {
		require.NoError(t, result.err)
		created = append(created, result.Succeeded)
	}
	require.Equal(t, []bool{true, false, true, false}, created)
}
