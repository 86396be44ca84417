package etcdstore

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// manyKeys is a model with the keys of every revision of the present history.
type manyKeys struct {
	*rand.Rand
	*rig
	first     int64
	revisions []map[string]*mvccpb.KeyValue
}

func (m *manyKeys) someKey() []byte { return fmt.Appendf(nil, "k%03d", m.IntN(1000)) }

func (m *manyKeys) latest() map[string]*mvccpb.KeyValue { return m.revisions[len(m.revisions)-1] }

func (m *manyKeys) putSome(s *testStore) {
	keys, revision, req := maps.Clone(m.latest()), m.first+int64(len(m.revisions)), new(pb.TxnRequest)
	for range 1 + m.IntN(20) {
		kv := &mvccpb.KeyValue{Key: m.someKey(), Value: bytes.Repeat([]byte{'v'}, 1+m.IntN(3)*m.IntN(1500)), ModRevision: revision}
		if keys[string(kv.Key)].GetModRevision() != revision {
			keys[string(kv.Key)], req.Success = kv, append(req.Success, putOp(string(kv.Key), string(kv.Value)))
		}
	}

	require.Equal(m.t, revision, must(s.Txn(m.t.Context(), req)).Header.Revision)
	m.revisions = append(m.revisions, keys)
}

func (m *manyKeys) deleteSome(s *testStore) {
	first := m.IntN(1000)
	from, to := fmt.Sprintf("k%03d", first), fmt.Sprintf("k%03d", min(first+1+m.IntN(80), 999))
	must(s.DeleteRange(m.t.Context(), &pb.DeleteRangeRequest{Key: []byte(from), RangeEnd: []byte(to)}))

	keys := maps.Clone(m.latest())
	maps.DeleteFunc(keys, func(key string, _ *mvccpb.KeyValue) bool { return from <= key && key < to })
	if len(keys) < len(m.latest()) {
		m.revisions = append(m.revisions, keys)
	}
}

func (m *manyKeys) checkRange(ctx context.Context, s *testStore) {
	age := min(m.IntN(2)*m.IntN(30), len(m.revisions)-1)
	revision := m.first + int64(len(m.revisions)-1-age)
	req := &pb.RangeRequest{
		Key: m.someKey(), RangeEnd: m.someKey(), Revision: revision, Limit: int64(m.IntN(3) * m.IntN(100)),
		KeysOnly: m.IntN(3) == 0, CountOnly: m.IntN(3) == 0,
	}
	if m.IntN(3) == 0 {
		req.Key = []byte("k")
	}
	if m.IntN(3) == 0 {
		req.RangeEnd = []byte("l")
	}
	if m.IntN(4) == 0 {
		req.MaxModRevision = revision - m.Int64N(20)
	}
	if m.IntN(4) == 0 {
		req.SortOrder = pb.RangeRequest_DESCEND
	}

	var want []string
	var count int64
	keys := m.revisions[revision-m.first]
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if key < string(req.Key) || key >= string(req.RangeEnd) {
			continue
		}

		count++
		if kv := keys[key]; !req.CountOnly && (req.MaxModRevision == 0 || kv.ModRevision <= req.MaxModRevision) {
			want = append(want, summarizeKey(kv, req.KeysOnly))
		}
	}
	if req.SortOrder == pb.RangeRequest_DESCEND {
		slices.Reverse(want)
	}
	more := req.Limit > 0 && int64(len(want)) > req.Limit
	if more {
		want = want[:req.Limit]
	}

	var got []string
	resp := must(s.Range(ctx, req))
	for _, kv := range resp.Kvs {
		got = append(got, summarizeKey(kv, false))
	}
	require.Equal(m.t, count, resp.Count, "%v", req)
	require.Equal(m.t, more, resp.More, "%v", req)
	require.Equal(m.t, want, got, "%v", req)
}

func summarizeKey(kv *mvccpb.KeyValue, keyOnly bool) string {
	if keyOnly {
		return fmt.Sprint(string(kv.Key), " ", kv.ModRevision, " ", 0)
	}
	return fmt.Sprint(string(kv.Key), " ", kv.ModRevision, " ", len(kv.Value))
}

// saved is the keyspace at one moment, as a backup has it.
type saved struct {
	rows     []client.Pair
	snapshot *Snapshot
	keys     map[string]*mvccpb.KeyValue
}

func (m *manyKeys) save() saved {
	tx := must(m.kv.Begin(m.t.Context()))
	snapshot := must(ReadSnapshot(m.t.Context(), func(ctx context.Context, from, to []byte) iter.Seq2[client.Entry, error] {
		return tx.Entries(ctx, client.Scan{From: from, To: to})
	}))
	return saved{m.rows(), snapshot, m.latest()}
}

func (m *manyKeys) restore(backup saved) {
	must(deleteRows(m.t.Context(), m.kv, must(readCheckpoint(m.t.Context(), must(m.kv.Begin(m.t.Context())))).history.id,
		nil, rowKey(etcdrow.History)))
	m.putRows(backup.rows)
	m.first, m.revisions = must(Restart(m.t.Context(), m.kv)), append(m.revisions[:0], backup.keys)
}

func (m *manyKeys) undo(earlier saved) {
	ctx := m.t.Context()
	u := &Undo{Client: m.kv, ID: 1 + m.Int64N(1<<60), Earlier: earlier.snapshot, Previewed: m.save().snapshot}
	require.NoError(m.t, u.Suspend(ctx))

	var keys []client.Entry
	for key, err := range u.Keys(ctx) {
		keys = append(keys, must(key, err))
	}
	for key := range m.latest() {
		if earlier.keys[key] == nil {
			keys = append(keys, client.Entry{Key: []byte(key)})
		}
	}
	require.NoError(m.t, u.Write(ctx, keys))
	m.first, m.revisions = must(u.Finish(ctx)), append(m.revisions[:0], earlier.keys)
}

// The stores keep the counts of ranges, and read lists in parts. They take turns at writing, as after a
// takeover, and their bases differ.
func TestLongRangesFollowTheModel(t *testing.T) {
	t.Logf("-seed %d", *seed)
	m := &manyKeys{Rand: rand.New(rand.NewPCG(*seed, 1)), rig: start(t), first: 1, revisions: []map[string]*mvccpb.KeyValue{{}}}
	stores := []*testStore{m.manual(), m.manual()}
	for _, s := range stores {
		s.thresholds = Thresholds{
			ShortCount: 3, CountStep: 5 + m.IntN(20), RecentBytes: 4 << 10,
			ListAfterBytes: 2 << 10, ListBytes: 8 << 10, KeptDeletionBytes: 4 << 10,
		}
	}

	var turns atomic.Int64
	ctx := WithSpareTurns(t.Context(), func() func() {
		turns.Add(1)
		return func() { turns.Add(-1) }
	})

	earlier, ranges := m.save(), 0
	for range *steps {
		s := stores[m.IntN(2)]
		switch n := m.IntN(400); {
		case n < 100:
			m.putSome(s)
		case n < 120:
			m.deleteSome(s)
		case n < 320:
			s.link.dropHints.Store(m.IntN(20) == 0)
			m.checkRange(ctx, s)
			ranges = max(ranges, len(s.latest().counts.ranges))
		case n < 350:
			s.foldAll()
		case n < 392:
			s.rebase()
		case n < 394:
			s.mustReload.Store(true)
		case n < 398:
			earlier = m.save()
		case n < 399:
			m.restore(earlier)
		default:
			m.undo(earlier)
		}
	}
	require.Greater(t, ranges, 3)
	require.Zero(t, turns.Load())
}

func TestCountUnderWritesReadsOnlyItsEnds(t *testing.T) {
	const keys = 8000
	s := start(t).manual()
	s.thresholds.CountStep = 100
	s.fill(keys, 0)
	s.foldAndTrim()
	must(s.Range(t.Context(), &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), CountOnly: true}))

	for i := range 5 {
		s.put(fmt.Sprintf("k%d500+", i+1), "v")
		s.foldAndTrim()
		s.link.scannedRows.Store(0)

		req := &pb.RangeRequest{Key: fmt.Appendf(nil, "k%04d", 100*i), RangeEnd: fmt.Appendf(nil, "k%d", keys-1-i), Limit: 1}
		require.EqualValues(t, keys-1-i-100*i+i+1, must(s.Range(t.Context(), req)).Count)
		require.Less(t, s.link.scannedRows.Load(), int64(keys/10))
	}
}

func TestCountedRangeThatHasGrownIsDivided(t *testing.T) {
	s := start(t).manual()
	s.thresholds.CountStep = 100
	s.fill(200, 0)
	s.foldAndTrim()
	count := func(from, to string) int64 {
		return must(s.Range(t.Context(), &pb.RangeRequest{Key: []byte(from), RangeEnd: []byte(to), CountOnly: true})).Count
	}
	require.EqualValues(t, 200, count("k", "l"))

	s.fill(5000, 0)
	s.foldAndTrim()
	require.EqualValues(t, 4000, count("k1000", "m"))
	s.link.scannedRows.Store(0)
	require.EqualValues(t, 3000, count("k2000", "n"))
	require.Less(t, s.link.scannedRows.Load(), int64(500))
}

func TestPageWithAFilterOrAnOrderHoldsOnlyItsKeys(t *testing.T) {
	const keys, valueBytes = 200, 100 << 10
	s := start(t).manual()
	revisions := make([]int64, keys)
	for i := range keys {
		revisions[i] = s.put(fmt.Sprintf("k%03d", i), strings.Repeat("v", valueBytes))
	}
	s.foldAndTrim()

	ctx := WithLimit(t.Context(), keys*valueBytes/4, errLargeValue)
	for _, c := range []struct {
		req     *pb.RangeRequest
		want    string
		inOrder bool
	}{
		{&pb.RangeRequest{MaxModRevision: revisions[keys-1]}, "k000", true},
		{&pb.RangeRequest{SortOrder: pb.RangeRequest_DESCEND}, "k199", true},
		{&pb.RangeRequest{MinCreateRevision: revisions[150]}, "k150", false},
		{&pb.RangeRequest{SortOrder: pb.RangeRequest_DESCEND, SortTarget: pb.RangeRequest_MOD, MaxModRevision: revisions[180]}, "k180", false},
		{&pb.RangeRequest{SortOrder: pb.RangeRequest_ASCEND, SortTarget: pb.RangeRequest_CREATE}, "k000", false},
	} {
		c.req.Key, c.req.RangeEnd, c.req.Limit = []byte("k"), []byte("l"), 3
		s.link.scannedBytes.Store(0)

		// The second operation has the same memory for its key, and neither filter nor order.
		plain := &pb.RangeRequest{Key: c.req.Key, RangeEnd: c.req.RangeEnd, Limit: 1}
		both := must(s.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{rangeOp(c.req), rangeOp(plain)}})).Responses
		require.Equal(t, "k000", string(both[1].GetResponseRange().Kvs[0].Key))
		require.True(t, !c.inOrder || s.link.scannedBytes.Load() < 10*valueBytes, "%v", c.req)

		for _, resp := range []*pb.RangeResponse{both[0].GetResponseRange(), must(s.Range(ctx, c.req))} {
			require.Len(t, resp.Kvs, 3)
			require.Equal(t, c.want, string(resp.Kvs[0].Key))
			require.True(t, resp.More)
			require.EqualValues(t, keys, resp.Count)
		}
	}
}
