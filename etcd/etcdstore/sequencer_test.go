package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/etcd/sequencerpb"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// takeOver makes the store the sequencer.
func (s *testStore) takeOver() *testStore {
	require.NoError(s.t, s.endTerm(s.t.Context(), s.latest().term(), member{s.id, "host:1"}, false))
	return s
}

// skipNextRound lets a sequencer commit without a round, however slow the machine is.
func (s *testStore) skipNextRound() {
	last := *s.lastResult.Load()
	last.ended, last.tx = time.Now().Add(time.Hour), must(s.kv.Begin(s.t.Context()))
	s.lastResult.Store(&last)
}

type testMemory struct{ full, crowded atomic.Bool }

func (m *testMemory) admit(string, int) Admission {
	if m.crowded.Load() {
		return nil
	}
	return m
}

func (m *testMemory) TryHold(int) bool { return !m.full.Load() }
func (*testMemory) End()               {}

// openPair returns a sequencer and its subscriber, with all their loops.
func (r *rig) openPair(memory *testMemory) (sequencer, subscriber *testStore) {
	var gateways sync.Map
	dial := func(_ context.Context, addr string) (io.ReadWriteCloser, error) {
		near, far := net.Pipe()
		peers, _ := gateways.Load(addr)
		go peers.(*Peers).Serve(r.t.Context(), far)
		return near, nil
	}

	open := func(addr string) *testStore {
		o, l := r.connect(client.Options{})
		o.Peers = NewPeers(PeerOptions{Addr: addr, Dial: dial, Admit: memory.admit})
		gateways.Store(addr, o.Peers)
		s := &testStore{Store: Open(o), t: r.t, link: l}
		r.t.Cleanup(s.Close)
		return s
	}

	sequencer = open("a:1")
	wait.Until(r.t, "the first store is the sequencer", sequencer.isSequencer)
	subscriber = open("b:1")
	wait.Until(r.t, "the second has subscribed", subscriber.subscribed)
	return sequencer, subscriber
}

func TestSequencerThatSleptThroughATrimWritesAtTheEnd(t *testing.T) {
	r := start(t)
	sleeper, other := r.manual().takeOver(), r.manual()
	sleeper.skipNextRound()
	sleeper.put("k", "first")

	other.put("k", "other")
	other.compact(other.put("last", "other"))
	other.foldAndTrim()

	require.EqualValues(t, 5, sleeper.put("k", "v"))
	require.EqualValues(t, 1, sleeper.Stats().Conflicts)
}

func TestSequencerDoesNotWriteIntoAVacatedKeyspace(t *testing.T) {
	r := start(t)
	s := r.manual().takeOver()
	s.foldAll()
	s.skipNextRound()

	require.NoError(t, Vacate(t.Context(), r.kv))
	require.ErrorIs(t, errorOf(s.Txn(t.Context(), create("k", "v"))), errNoHistory)
	require.Len(t, r.rows(), 1)
}

func TestSequencerConfirmsAFailedComparison(t *testing.T) {
	r := start(t)
	s := r.manual().takeOver()
	s.put("k", "old")
	s.skipNextRound()

	r.manual().put("k", "new")
	require.Equal(t, "new", string(must(s.Txn(t.Context(), create("k", "v"))).Responses[0].GetResponseRange().Kvs[0].Value))
}

func TestOldRevisionsOfASequencerCanBeRead(t *testing.T) {
	s := start(t).manual().takeOver()
	s.skipNextRound()
	for revision := 2; revision < 20; revision++ {
		s.put("k", fmt.Sprint(revision))
	}
	s.foldAndTrim()

	for revision := int64(2); revision < 20; revision++ {
		resp := must(s.Range(t.Context(), &pb.RangeRequest{Key: []byte("k"), Revision: revision}))
		require.Equal(t, fmt.Sprint(revision), string(resp.Kvs[0].Value))
	}
}

func TestSlowCommitNoticesThatTheJournalHasGoneBack(t *testing.T) {
	r := start(t)
	s := r.manual().takeOver()
	before := s.latest().position
	s.put("k", "lost")

	s.link.beforeCommit.Store(new(sync.OnceFunc(func() {
		r.lose(journalRow(before), rowKey(etcdrow.History))
		wait.Until(t, "the region has had the time to restart", func() bool { return !s.hasRecentRound() })
	})))
	require.True(t, client.IsOutcomeUnknown(errorOf(s.Txn(t.Context(), create("next", "v")))))
}

func TestTermAfterARebuild(t *testing.T) {
	r := start(t)
	s := r.manual().takeOver()
	s.foldAll()
	require.Equal(t, s.id, r.manual().latest().term().id)
	require.False(t, must(Repair(t.Context(), r.kv, RebuildOptions{})).Damaged)

	r.lose(rowKey(etcdrow.Journal), rowKey(etcdrow.History))
	_, _, err := Rebuild(t.Context(), r.kv, RebuildOptions{})
	require.NoError(t, err)
	require.Zero(t, s.latest().term())
}

func TestPushesAreAppliedInTheJournalsOrder(t *testing.T) {
	r := start(t)
	writer, s := r.manual(), r.manual()
	s.latest()
	var pushes []*sequencerpb.Entry
	for range 3 {
		writer.put("k", "v")
		e := writer.latest().lastEntry
		pushes = append(pushes, &sequencerpb.Entry{
			Revision: e.from.revision, Index: e.from.index, Previous: uint64(e.previous), Encoded: e.encode(),
		})
	}

	foreign := proto.CloneOf(pushes[0])
	foreign.Previous++
	s.receiveEntry(foreign)
	s.receiveEntry(pushes[2])
	require.EqualValues(t, 1, s.Head().Revision)

	s.receiveEntry(pushes[0])
	s.receiveEntry(pushes[0])
	require.EqualValues(t, 2, s.Head().Revision)
}

func TestForwardedWriteEndsWithTheTerm(t *testing.T) {
	r := start(t)
	deposed := r.manual().takeOver()
	deposed.peers = NewPeers(PeerOptions{})
	deposed.skipNextRound()
	next := r.manual().takeOver()

	call := &sequencerpb.Call{Method: sequencerpb.Method_TXN, Request: must(proto.Marshal(create("k", "v")))}
	require.Equal(t, sequencerpb.Outcome_MOVED, deposed.serveForwarded(t.Context(), call, new(testMemory)).Outcome)
	require.Nil(t, next.get("k"))
}

func TestForwardedCallsKeepTheirErrorsAndLimits(t *testing.T) {
	memory := new(testMemory)
	sequencer, s := start(t).openPair(memory)
	require.ErrorIs(t, errorOf(s.Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Lease: 1})), rpctypes.ErrGRPCLeaseNotFound)

	s.put("k", strings.Repeat("v", 100<<10))
	replace, tooMuch := &pb.PutRequest{Key: []byte("k"), PrevKv: true}, errors.New("too much")
	require.ErrorIs(t, errorOf(s.Put(WithLimit(t.Context(), 50<<10, tooMuch), replace)), tooMuch)
	require.EqualValues(t, 1, must(s.Put(WithLimit(t.Context(), 200<<10, tooMuch), replace)).PrevKv.Version)
	require.Zero(t, s.Stats().Commits)

	// A sequencer without memory leaves the write to its sender.
	memory.full.Store(true)
	revision := must(s.Put(t.Context(), replace)).Header.Revision
	require.EqualValues(t, 1, s.Stats().Commits)
	wait.Until(t, "the sequencer has the entry", func() bool { return sequencer.Head().Revision == revision })
}

func TestCrowdedSequencerTakesRenewals(t *testing.T) {
	memory := new(testMemory)
	_, s := start(t).openPair(memory)
	id := s.grant(shortTTL)

	memory.crowded.Store(true)
	require.EqualValues(t, shortTTL, s.renew(id))
	require.Zero(t, s.Stats().Commits)
}

func TestSequencerThatCannotReadRowsHandsOver(t *testing.T) {
	for name, ops := range map[string][]*pb.RequestOp{
		"before it queues": {putOp("k", "v"), putOp("new", "v")},
		"in the writer":    {putOp("k", "v"), rangeOp(&pb.RangeRequest{Key: []byte("old"), Revision: 1})},
	} {
		t.Run(name, func(t *testing.T) {
			sequencer, s := start(t).openPair(new(testMemory))
			s.put("k", "v")
			sequencer.link.beforeGet.Store(new(func() {
				for !sequencer.isUnfit() && t.Context().Err() == nil {
					<-time.After(waitingInterval)
				}
			}))

			must(s.Txn(t.Context(), &pb.TxnRequest{Success: ops}))
			wait.Until(t, "the other store is the sequencer", s.isSequencer)
			require.EqualValues(t, 2, sequencer.get("k").Version)
		})
	}
}

func TestBestSequencer(t *testing.T) {
	for name, c := range map[string]struct {
		writes [3]int64
		unfit  [3]bool
		want   int64
	}{
		"idle":               {writes: [3]int64{0, 5, 0}, want: 0},
		"all write":          {writes: [3]int64{50, 80, 20}, want: 2},
		"one writes":         {writes: [3]int64{2, 95, 3}, want: 1},
		"the best is unfit":  {writes: [3]int64{50, 80, 20}, unfit: [3]bool{2: true}, want: 0},
		"the first is unfit": {unfit: [3]bool{0: true}, want: 1},
		"all are unfit":      {writes: [3]int64{50, 80, 20}, unfit: [3]bool{true, true, true}, want: 0},
	} {
		var candidates []candidate
		for i := range int64(3) {
			candidates = append(candidates, candidate{member{i, fmt.Sprintf("host%d:1", i)}, c.writes[i], c.unfit[i]})
		}
		assert.Equal(t, c.want, bestSequencer(candidates, func() string { return "host2" }).id, name)
	}
}

func TestFetchedRangeFollowsLaterChanges(t *testing.T) {
	r := start(t)
	other := r.manual()
	for _, rebase := range []bool{false, true} {
		prefix := fmt.Sprint(rebase)
		other.put(prefix+"/deleted", "v")
		other.put(prefix+"/kept", "v")
		other.foldAll()

		s, loop := r.stepped(client.Options{})
		require.NoError(t, loop.rounds.round(t.Context()))
		all := &pb.RangeRequest{Key: []byte(prefix + "/"), RangeEnd: []byte(prefix + "0"), Limit: 1}
		finish := enqueue(s, loop, operations(putOp(prefix+"/own", "v"), rangeOp(all)))

		must(other.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte(prefix + "/deleted")}))
		other.put(prefix+"/inserted", "v")
		if rebase {
			other.foldAll()
			s.nextBase.Store(&other.rebase().base)
		}

		resp := finish()[0].Responses[1].GetResponseRange()
		require.EqualValues(t, 3, resp.Count)
		require.Equal(t, prefix+"/inserted", string(resp.Kvs[0].Key))
	}
}

// The writer may hold an older state than the one from which a write has fetched its rows.
func TestRowFromAnOlderStateIsNotKept(t *testing.T) {
	s := start(t).manual()
	older, row := s.latest(), keyRow([]byte("k"))
	s.put("k", "v")

	e := s.newEvaluation(t.Context())
	require.NoError(t, e.prefetch(namedRows{single: [][]byte{row}}))
	exists := func(st *state) (found bool) {
		b := newBatch(st, 1)
		require.NoError(t, e.run(b.state, b, func(e *evaluation) error {
			found = e.get(row) != nil
			return nil
		}))
		return found
	}

	require.False(t, exists(older))
	s.foldAll()
	require.True(t, exists(s.rebase()))
}
