package etcdstore

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

func deleteAll() *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
}

func deleteOp(req *pb.DeleteRangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: req}}
}

func numberedKey(i, length int) string { return fmt.Sprintf("k%0*d", length-1, i) }

// load imports keys into a new keyspace. The value of each begins with its number.
func (r *rig) load(keys, keyBytes, valueBytes int) *rig {
	r = r.emptyKeyspace("loaded")
	target := must(BeginImport(r.t.Context(), r.kv))
	for i := range keys {
		value := bytes.Repeat([]byte(" "), valueBytes)
		copy(value, fmt.Sprint(i))
		kv := &mvccpb.KeyValue{Key: []byte(numberedKey(i, keyBytes)), Value: value, CreateRevision: 2, ModRevision: 2, Version: 1}
		require.NoError(r.t, target.AddKey(r.t.Context(), kv))
	}
	require.NoError(r.t, target.Finish(r.t.Context(), 2))
	return r
}

func (s *testStore) countKeys() int64 {
	req := allKeys()
	req.CountOnly = true
	return must(s.Range(s.t.Context(), req)).Count
}

func TestValuesDoNotCountTowardADeletion(t *testing.T) {
	const keys, valueBytes = 400, 100 << 10
	r := start(t).load(keys, 8, valueBytes)
	s := r.manual()

	withPrevious := deleteAll()
	withPrevious.PrevKv = true
	require.Equal(t, errWriteTooLarge, errorOf(s.DeleteRange(t.Context(), withPrevious)))

	before := s.latest().revision
	s.link.scannedBytes.Store(0)
	resp := must(s.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{deleteOp(deleteAll()), putOp("next", "v")}}))
	require.EqualValues(t, keys, resp.Responses[0].GetResponseDeleteRange().Deleted)
	require.Equal(t, before+1, resp.Header.Revision)

	events, _, err := s.Events(t.Context(), before+1)
	require.NoError(t, err)
	require.Len(t, events, keys+1)
	require.Less(t, s.link.scannedBytes.Load(), int64(keys*valueBytes/4), "neither the deletion nor its events read all values")

	checkPast := func(s *testStore) {
		last := &pb.RangeRequest{Key: []byte(numberedKey(keys-1, 8)), Revision: before}
		require.Len(t, must(s.Range(t.Context(), last)).Kvs[0].Value, valueBytes)

		for i, event := range must(s.eventsFrom(before + 1))[:keys] {
			require.Len(t, event.PrevKv.Value, valueBytes)
			require.Equal(t, fmt.Sprint(i), strings.TrimSpace(string(event.PrevKv.Value)))
		}
	}
	checkPast(s)
	s.foldAndTrim()
	checkPast(r.manual())

	must(Restart(t.Context(), r.kv))
	require.EqualValues(t, 1, s.countKeys())
	require.Equal(t, rpctypes.ErrGRPCCompacted, errorOf(s.WithPrevious(t.Context(), events, 1)))
}

func TestSingleKeysOfATransactionOmitTheirValues(t *testing.T) {
	const keys = 40
	s := start(t).load(keys, 8, 1<<20).manual()
	req := new(pb.TxnRequest)
	for i := keys; i >= 0; i-- {
		req.Success = append(req.Success, deleteOp(&pb.DeleteRangeRequest{Key: []byte(numberedKey(i, 8))}))
	}

	events := must(s.eventsFrom(must(s.Txn(t.Context(), req)).Header.Revision))
	require.Len(t, events, keys)
	for i, event := range events {
		require.Equal(t, fmt.Sprint(keys-1-i), strings.TrimSpace(string(event.PrevKv.Value)))
	}
}

func TestASmallDeletionKeepsItsValues(t *testing.T) {
	s := start(t).load(100, 8, 4<<10).manual()
	must(s.DeleteRange(t.Context(), deleteAll()))
	for _, c := range s.latest().lastEntry.changes {
		require.Greater(t, len(c.previous), 4<<10)
	}
}

func TestADeletionFindsALeaseBeyondTheHead(t *testing.T) {
	const revision, id = 1 << 61, math.MaxInt64
	r := start(t).emptyKeyspace("old")
	target := must(BeginImport(t.Context(), r.kv))
	require.NoError(t, target.AddLease(t.Context(), id, 600, 600))
	require.NoError(t, target.AddKey(t.Context(), &mvccpb.KeyValue{
		Key: []byte("k"), Value: make([]byte, fetchRangeBytes), Lease: id,
		CreateRevision: revision, ModRevision: revision, Version: 1 << 40,
	}))
	require.NoError(t, target.Finish(t.Context(), revision))

	s := r.manual()
	s.thresholds.KeptDeletionBytes = 0
	must(s.DeleteRange(t.Context(), deleteAll()))
	s.foldAll()
	require.Empty(t, r.rows(etcdrow.Bound))
}

func TestOmittedValuesAreCompactedByGarbageCollection(t *testing.T) {
	r := startWith(t, ClusterOptions{LifeTime: 10 * time.Second}).load(10, 8, 100)
	s := r.manual()
	s.thresholds.KeptDeletionBytes = 0
	revision := must(s.DeleteRange(t.Context(), deleteAll())).Header.Revision
	s.foldAll()

	r.Advance(time.Minute)
	r.RunGC()
	reader := r.manual()
	wait.Until(t, "the values are gone", func() bool { return errorOf(reader.eventsFrom(revision)) != nil })
	require.Equal(t, rpctypes.ErrGRPCCompacted, errorOf(reader.eventsFrom(revision)))
}

func TestOneRevisionDeletes150000Keys(t *testing.T) {
	if testing.Short() {
		t.Skip("it loads 150,000 keys")
	}
	s := start(t).load(150_000, 100, 10).manual()
	require.EqualValues(t, 150_000, must(s.DeleteRange(t.Context(), deleteAll())).Deleted)
}

func TestADeletionInSteps(t *testing.T) {
	if testing.Short() {
		t.Skip("it loads more keys than one revision can delete, which takes gigabytes under the race detector")
	}

	// The keys are so long that the first step is too large as well.
	const longKeys, longKeyBytes = 14_000, 2500
	s := startWith(t, ClusterOptions{OnDisk: true}).load(longKeys, longKeyBytes, 10).open()
	err := errorOf(s.DeleteRange(t.Context(), deleteAll()))
	require.ErrorContains(t, err, "flotilla keyspace deletions NAME --divide")
	require.True(t, IsTooLarge(err))
	before := s.latest().revision

	resp := must(s.DeleteInSteps(t.Context(), deleteAll(), wait.Deadline))
	require.EqualValues(t, longKeys, resp.Deleted)
	require.Greater(t, resp.Header.Revision, before+1)
	require.Zero(t, s.countKeys())

	for from, i := before+1, 0; i < longKeys; {
		events, next, err := s.Events(t.Context(), from)
		require.NoError(t, err)
		require.NotEmpty(t, events)
		for _, event := range events {
			require.Equal(t, numberedKey(i, longKeyBytes), string(event.Kv.Key))
			i++
		}
		from = next
	}
}

func TestAnInterruptedDeletionHasAnUnknownOutcome(t *testing.T) {
	s := start(t).load(stepKeys+1, 8, 10).manual()
	before := s.latest().revision

	// The interruption comes while the deletion reads the keys of its second step.
	ctx, cancel := context.WithCancel(t.Context())
	s.link.afterScan.Store(new(func() {
		if s.Head().Revision > before {
			cancel()
		}
	}))
	require.True(t, client.IsOutcomeUnknown(errorOf(s.DeleteInSteps(ctx, deleteAll(), wait.Deadline))))
}

func TestStepsEndWhileOthersCreateKeys(t *testing.T) {
	const keys = 10
	s := start(t).load(keys, 8, 10).manual()
	s.put("z", "the last old key")
	d := steppedDeletion{store: s.Store, keys: 2}
	d.from, d.to = keyRows([]byte("k"), nil)

	for step := 0; d.from != nil; step++ {
		require.LessOrEqual(t, step, keys)
		require.NoError(t, d.step(t.Context()))
		for i := range 3 {
			s.put(fmt.Sprintf("m%03d", 3*step+i), "new")
		}
	}

	for _, kv := range must(s.Range(t.Context(), allKeys())).Kvs {
		require.Equal(t, "new", string(kv.Value))
	}
}
