package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// heldReplica is a Replica whose commits wait until the test decides them. Package roundtrips tests
// the sequencer with real ones.
type heldReplica struct {
	kv       *client.Client
	proposed chan *heldCommit
	deposed  atomic.Bool
	unleased atomic.Bool
}

func (r *heldReplica) Leads() bool                   { return !r.deposed.Load() }
func (r *heldReplica) Confirm(context.Context) error { return nil }

func (r *heldReplica) OpenAppender(context.Context, []byte, []byte, client.Timestamp, func()) (Appender, error) {
	return &heldAppender{heldReplica: r}, nil
}

type heldAppender struct {
	*heldReplica
	ended atomic.Bool
}

func (a *heldAppender) Ended() bool  { return a.ended.Load() }
func (a *heldAppender) Leased() bool { return !a.Ended() && !a.unleased.Load() }
func (a *heldAppender) Close()       { a.ended.Store(true) }

func (a *heldAppender) Append(_ context.Context, rows []client.Pair, after client.Timestamp) (Appended, error) {
	c := &heldCommit{kv: a.kv, rows: rows, after: after, outcome: make(chan error, 1), released: make(chan struct{})}
	a.proposed <- c
	return c, nil
}

type heldCommit struct {
	kv       *client.Client
	rows     []client.Pair
	after    client.Timestamp
	outcome  chan error
	released chan struct{}
}

func (c *heldCommit) Commit() uint64 { return uint64(c.after + 1) }
func (c *heldCommit) Release()       { close(c.released) }

func (c *heldCommit) Wait(ctx context.Context) error {
	select {
	case err := <-c.outcome:
		return err
	case <-ctx.Done():
		return &client.OutcomeUnknown{Cause: ctx.Err()}
	}
}

func (c *heldCommit) apply() {
	c.outcome <- c.kv.Update(context.Background(), func(tx *client.Tx) error { return tx.Put(c.rows[0].Key, c.rows[0].Value) })
	<-c.released
}

// holding returns a sequencer that runs rounds only for requests.
func (r *rig) holding() (*testStore, *heldReplica) {
	replica := &heldReplica{kv: r.kv, proposed: make(chan *heldCommit, maxFlights+1)}
	s, loop := r.stepped(client.Options{})
	s.replica = replica
	return s.runManually(loop), replica
}

// begin returns a function that waits for the response to a transaction.
func (s *testStore) begin(req *pb.TxnRequest) func() txnResult {
	result := make(chan txnResult, 1)
	go func() {
		resp, err := s.Txn(s.t.Context(), req)
		result <- txnResult{resp, err}
	}()
	return func() txnResult { return <-result }
}

func TestEntriesInFlightBuildOnEachOther(t *testing.T) {
	s, replica := start(t).holding()
	var commits []*heldCommit
	var results []func() txnResult
	propose := func() {
		n := len(commits)
		before := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: int64(1 + n/2)}
		results = append(results, s.begin(operations(putOp(fmt.Sprint("k", n), "v"), rangeOp(allKeys()), rangeOp(before))))
		commits = append(commits, <-replica.proposed)
	}

	for range maxFlights {
		propose()
	}
	require.Nil(t, s.get("k0"), "nobody sees an entry in flight")

	// The base moves while later entries are in flight.
	commits[0].apply()
	s.foldAll()
	s.nextBase.Store(new(must(readCheckpoint(t.Context(), must(s.kv.Begin(t.Context()))))))
	require.EqualValues(t, 2, s.latest().base.folded.revision)
	propose()

	for n, c := range commits {
		if n > 0 {
			require.Greater(t, c.after, commits[n-1].after)
			c.apply()
		}

		resp := results[n]()
		require.NoError(t, resp.err)
		require.EqualValues(t, 2+n, resp.Header.Revision)
		require.EqualValues(t, 1+n, resp.Responses[1].GetResponseRange().Count)
		require.EqualValues(t, n/2, resp.Responses[2].GetResponseRange().Count)
	}
	require.Len(t, must(s.eventsFrom(2)), len(commits))
	require.Equal(t, sizeOf(s.latest().entries), s.latest().size)
}

func TestWritesOfARejectedEntryAreEvaluatedAgain(t *testing.T) {
	s, replica := start(t).holding()
	first := s.begin(create("k", "first"))
	rejected := <-replica.proposed

	// This write reads the entry in flight, and changes nothing.
	second := s.begin(create("k", "second"))
	wait.Until(t, "the second write is in the pipeline", func() bool {
		s.writer.pipeline.mu.Lock()
		defer s.writer.pipeline.mu.Unlock()
		return len(s.writer.pipeline.flights) == 2
	})

	rejected.outcome <- errors.New("the store is busy")
	a, b := first(), second()
	require.NoError(t, errors.Join(a.err, b.err))
	require.NotEqual(t, a.Succeeded, b.Succeeded)
	require.Equal(t, a.Succeeded, string(s.get("k").Value) == "first")
	require.Empty(t, replica.proposed, "a transaction has committed them")
}

func TestEntryOfUnknownOutcomeIsNotRepeated(t *testing.T) {
	s, replica := start(t).holding()
	result := s.begin(create("k", "v"))
	(<-replica.proposed).outcome <- &client.OutcomeUnknown{}

	require.True(t, client.IsOutcomeUnknown(result().err))
	require.Nil(t, s.get("k"))
}

func TestSequencerWithoutItsLeaseReadsTheJournal(t *testing.T) {
	r := start(t)
	s, replica := r.holding()
	s.latest()
	wait.Until(t, "the sequencer has an appender", func() bool { return s.leasedState() != nil })
	rounds := s.Stats().Rounds
	require.Nil(t, s.get("k"))
	require.Equal(t, rounds, s.Stats().Rounds)

	replica.unleased.Store(true)
	r.manual().put("k", "v")
	require.EqualValues(t, 1, must(s.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("k")})).Deleted)

	r.manual().put("k", "v")
	require.NotNil(t, s.get("k"))
}

func TestDeposedSequencerReturnsItsWrites(t *testing.T) {
	s, replica := start(t).holding()
	result := s.begin(create("k", "v"))
	c := <-replica.proposed

	replica.deposed.Store(true)
	c.outcome <- errors.New("the store is not the leader")
	require.Equal(t, errMoved, result().err)
	require.Nil(t, s.get("k"))
}

func TestEntryIsNoOlderThanItsWritesAllow(t *testing.T) {
	r := start(t)
	s, replica := r.holding()
	for _, idle := range []time.Duration{0, timestampRenewal, timestampLife, 3 * timestampLife} {
		<-time.After(idle)
		sent := must(r.kv.Now(t.Context()))
		result := s.begin(operations(putOp("k", "v")))

		c := <-replica.proposed
		require.LessOrEqual(t, sent.Time().Sub(c.after.Time()), 50*time.Millisecond)
		require.LessOrEqual(t, c.after, must(r.kv.Now(t.Context())), "a later transaction must see the entry")
		c.apply()
		require.NoError(t, result().err)
	}
}

// Another writer would take an entry with its own start for the entry that it has tried to commit.
func TestEntriesDoNotStartAtTheTimestampsOfOtherWriters(t *testing.T) {
	r := start(t)
	s, replica := r.holding()

	others := make(map[client.Timestamp]bool)
	ctx, stop := context.WithCancel(t.Context())
	var allocating sync.WaitGroup
	allocating.Go(func() {
		for ctx.Err() == nil {
			if tx, err := r.kv.Begin(ctx); err == nil {
				others[tx.StartTS()] = true
			}
		}
	})

	var starts []client.Timestamp
	for n := range 50 {
		result := s.begin(operations(putOp("k", fmt.Sprint(n))))
		c := <-replica.proposed
		c.apply()
		require.NoError(t, result().err)
		require.Less(t, c.after, must(r.kv.Begin(t.Context())).StartTS(), "the entry is ahead of the scheduler")
		starts = append(starts, c.after)
	}
	stop()
	allocating.Wait()

	require.IsIncreasing(t, starts)
	for _, start := range starts {
		require.False(t, others[start], "the scheduler has given %d to another client", start)
	}
}
