package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// takeOver makes the store the sequencer.
func (s *testStore) takeOver() *testStore {
	require.NoError(s.t, s.beginTerm(s.t.Context(), s.latest().term(), false))
	return s
}

func TestOldRevisionsOfASequencerCanBeRead(t *testing.T) {
	s := start(t).manual().takeOver()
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

func TestForwardedCallsKeepTheirErrors(t *testing.T) {
	unavailable := &client.Unavailable{Op: "commit", Cause: status.Error(codes.Internal, "of a store")}
	for sent, isReceived := range map[error]func(error) bool{
		rpctypes.ErrGRPCLeaseNotFound: func(err error) bool { return errors.Is(err, rpctypes.ErrGRPCLeaseNotFound) },
		client.ErrTooOld:              func(err error) bool { return errors.Is(err, rpctypes.ErrGRPCCompacted) },
		errTooManyChanges:             IsTooLarge,
		context.Canceled:              client.IsOutcomeUnknown,
		client.ErrClosed:              hasMoved,
		errDeclined:                   func(err error) bool { return mayRepeat(sequencerpb.Method_PUT, err) },

		unavailable: func(err error) bool {
			return errcode.Has(err, errcode.Unavailable) && err.Error() == unavailable.Error()
		},

		&client.OutcomeUnknown{Cause: client.ErrClosed}: func(err error) bool { return !mayRepeat(sequencerpb.Method_PUT, err) },
	} {
		assert.True(t, isReceived(interpret(resultOf(sent), nil)), "%v", sent)
	}
}

func TestForwardedCallThatExceedsALimitHasNoEffect(t *testing.T) {
	s := start(t).manual()
	s.put("k", strings.Repeat("v", 100<<10))
	replace := must(proto.Marshal(&pb.PutRequest{Key: []byte("k"), PrevKv: true}))
	outcome := func(readLimit int64, memory *admission) sequencerpb.Outcome {
		call := &sequencerpb.Call{Method: sequencerpb.Method_PUT, Request: replace, ReadLimit: readLimit}
		return s.serveForwarded(t.Context(), call, memory).Outcome
	}

	require.Equal(t, sequencerpb.Outcome_OVER_LIMIT, outcome(50<<10, newRequestMemory(1<<20).admit(s.Store, 0)))
	require.Equal(t, sequencerpb.Outcome_DECLINED, outcome(0, nil))
	require.EqualValues(t, 1, s.get("k").Version)
	require.Equal(t, sequencerpb.Outcome_SUCCEEDED, outcome(200<<10, newRequestMemory(1<<20).admit(s.Store, 0)))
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
		b := newBatch(st, 1, st.version)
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
