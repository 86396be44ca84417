package etcdstore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// fill puts keys in one revision.
func (s *testStore) fill(keys int, lease int64) (revision int64) {
	req := new(pb.TxnRequest)
	for i := range keys {
		put := putOp(fmt.Sprintf("k%04d", i), "v")
		put.GetRequestPut().Lease = lease
		req.Success = append(req.Success, put)
	}
	return must(s.Txn(s.t.Context(), req)).Header.Revision
}

func TestPagesAreCountedExactlyAndOnce(t *testing.T) {
	const keys, page = 8000, 200
	r := start(t)
	stores := []*testStore{r.manual(), r.manual(), r.manual()}
	s := stores[0]
	filled := s.fill(keys, 0)
	s.foldAndTrim()

	// Clients spread their requests over the gateways. A key is added behind every page.
	for _, revision := range []int64{0, filled} {
		req := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: page, Revision: revision}
		for i, remaining := 0, keys; remaining > 0; i++ {
			resp := must(stores[i%3].Range(t.Context(), req))
			require.EqualValues(t, remaining, resp.Count)
			req.Key = base.NextKey(resp.Kvs[len(resp.Kvs)-1].Key)
			remaining -= len(resp.Kvs)

			if resp.More && revision == 0 {
				s.put(fmt.Sprint("kz", i), "v")
				remaining++
			}
		}

		s.foldAll()
		for _, s := range stores {
			require.Less(t, s.link.scannedRows.Swap(0), int64(3*keys))
			s.rebase()
		}
	}
}

func TestRegionsAreCountedInParallel(t *testing.T) {
	s := start(t).manual()
	s.thresholds.CountStep = 100
	s.fill(1000, 0)
	s.foldAndTrim()

	asked := func(region string) bool {
		_, sent := s.link.scanStarts.Load(string(keyRow([]byte(region))))
		return sent
	}
	s.link.afterScan.Store(new(func() {
		wait.Until(t, "both regions are asked before one responds", func() bool { return asked("k3") == asked("k6") })
	}))

	req := allKeys()
	req.CountOnly = true
	require.EqualValues(t, 1000, must(s.Range(t.Context(), req)).Count)
	require.True(t, asked("k6"))
}

// The client is so slow that the revision of its last page has always left the store's memory.
func TestPagesOfAChangingRangeAreCountedOnce(t *testing.T) {
	const keys, page = 8000, 400
	s := start(t).manual()
	s.thresholds.CountStep = page
	s.fill(keys, 0)
	s.foldAndTrim()

	req := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Limit: page}
	for i, remaining := 0, keys; remaining > page; i++ {
		resp := must(s.Range(t.Context(), req))
		require.EqualValues(t, remaining, resp.Count)
		req.Key = base.NextKey(resp.Kvs[page-1].Key)

		s.put(fmt.Sprint("a", i), "before the range")
		s.put(fmt.Sprint("kx", i), "added")
		s.put(fmt.Sprint("kx", i), "changed")
		deleted := must(s.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: fmt.Append(nil, "k", keys-1-i)}))
		if i == 15 { // the counts do not depend on the journal
			s.compact(deleted.Header.Revision)
			s.foldAndTrim()
		}
		s.put(fmt.Sprint("ky", i), "added")
		s.foldAndTrim()
		s.put(fmt.Sprint("kz", i), "added, and not folded")
		remaining += 2 - page
	}
	require.Less(t, s.link.scannedRows.Load(), int64(4*keys))
}

// traffic returns the bytes that the scans of a request receive.
func (s *testStore) traffic(req *pb.RangeRequest) (*pb.RangeResponse, int) {
	s.link.scannedBytes.Store(0)
	resp := must(s.Range(s.t.Context(), req))
	return resp, int(s.link.scannedBytes.Load())
}

func TestStoresCountAndTheTailCorrects(t *testing.T) {
	const keys = 7000
	s := start(t).manual()
	want := map[int64]int64{s.fill(keys, 0): keys}
	left := int64(keys)
	for i := range 2 {
		s.foldAndTrim()
		from, to := fmt.Append(nil, "k", 3+i, "00"), fmt.Append(nil, "k", 3+i, "01")
		want[must(s.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: from, RangeEnd: to})).Header.Revision] = left - 10
		want[s.put(string(from)+"5", "back")] = left - 9
		want[s.put("k6000", "changed")] = left - 9
		want[s.put(fmt.Sprint("x", i), "outside")] = left - 9
		left -= 9
	}

	for _, oldStores := range []bool{true, false} {
		s.link.dropHints.Store(oldStores)
		for _, s.thresholds.CountStep = range []int{1000, UsualThresholds.CountStep} {
			for revision, count := range want {
				s.counts.counts = nil
				resp, _ := s.traffic(&pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), CountOnly: true, Revision: revision})
				require.Equal(t, count, resp.Count)
			}
		}
	}

	count := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("m"), CountOnly: true}
	resp := must(s.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{putOp("kz", "v"), rangeOp(count)}}))
	require.Equal(t, left+1, resp.Responses[1].GetResponseRange().Count)

	_, received := s.traffic(count)
	require.Less(t, received, keys/2)
}

func TestKeysOnlyReceivesNoValues(t *testing.T) {
	s := start(t).manual()
	for i, size := range []int{0, 20, 30, 800, 900, 100_000} {
		s.put(fmt.Sprint("k", i), "first")
		s.put(fmt.Sprint("k", i), strings.Repeat("v", size))
	}
	s.foldAndTrim()
	s.put("k9", "in the tail")

	req := allKeys()
	want, _ := s.traffic(req)
	for _, kv := range want.Kvs {
		kv.Value = nil
	}

	req.KeysOnly = true
	for _, oldStores := range []bool{true, false} {
		s.link.dropHints.Store(oldStores)
		got, received := s.traffic(req)
		require.Equal(t, want.String(), got.String())
		require.Equal(t, oldStores, received > 1000)
	}
}

func TestOldGetDoesNotLoadTheWritesAroundIt(t *testing.T) {
	r := startWith(t, ClusterOptions{LifeTime: time.Hour})
	s := r.manual()
	for _, key := range []string{"same", "next", "soon", "later", "deleted"} {
		s.put(key, "old")
	}
	s.fill(5000, 0)
	old := s.put("last", "old")
	s.put("next", "new")
	s.put("soon", "new")
	s.foldAll()
	tx := must(s.kv.Begin(t.Context()))
	entry := must((&journalReader{tx: tx}).entry(t.Context(), old+1))
	foldedInTime := tx.StartTS().Time().Sub(entry.start.Time()) < 2*foldAge // not on a stalled machine

	r.Advance(time.Minute)
	s.put("later", "new")
	must(s.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("deleted")}))
	s.foldAndTrim()
	s.put("same", "changed only in the tail")

	for _, c := range []struct {
		key   string
		cheap bool
	}{{"last", true}, {"same", true}, {"next", true}, {"later", foldedInTime}, {"deleted", foldedInTime}, {"soon", false}} {
		resp, received := s.traffic(&pb.RangeRequest{Key: []byte(c.key), Revision: old})
		require.Equal(t, "old", string(resp.Kvs[0].Value), c.key)
		require.True(t, !c.cheap || received < 2000, "%s: %d bytes", c.key, received)
	}
}

func TestOldGetDoesNotTrustALateFold(t *testing.T) {
	r := startWith(t, ClusterOptions{LifeTime: time.Hour})
	s := r.manual()
	s.put("k", "older")
	s.foldAll()
	old := s.put("k", "old")
	s.put("other", "v")

	r.Advance(time.Minute)
	s.put("k", "new")
	s.foldAndTrim()
	require.Equal(t, "old", string(must(s.Range(t.Context(), &pb.RangeRequest{Key: []byte("k"), Revision: old})).Kvs[0].Value))
}

func TestLongKeys(t *testing.T) {
	s := start(t).manual()
	longest, longer := strings.Repeat("k", MaxKey), []byte(strings.Repeat("k", 1<<20))
	must(s.Put(t.Context(), &pb.PutRequest{Key: []byte(longest), Lease: s.grant(60)}))
	s.foldAndTrim()

	require.NotNil(t, s.get(longest))
	require.Nil(t, s.get(string(longer)))
	require.Len(t, must(s.Range(t.Context(), &pb.RangeRequest{Key: []byte("k"), RangeEnd: longer})).Kvs, 1)
	require.Empty(t, must(s.Range(t.Context(), &pb.RangeRequest{Key: longer, RangeEnd: []byte{0}})).Kvs)
}

func TestEmptyEndMeansOneKey(t *testing.T) {
	s := start(t).manual()
	s.fill(3, 0)

	req := &pb.DeleteRangeRequest{Key: []byte("k0000"), RangeEnd: []byte{}}
	require.EqualValues(t, 1, must(s.DeleteRange(t.Context(), req)).Deleted)
}

func TestOldRevisionsAreCompactedBeforeTheyAreCollected(t *testing.T) {
	r := startWith(t, ClusterOptions{LifeTime: time.Hour})
	s := r.manual()
	s.lifeTime = func() time.Duration { return time.Hour }

	s.put("k", "a")
	old := s.put("k", "b")
	s.foldAll()
	r.Advance(40 * time.Minute)
	s.put("k", "c")
	s.foldAndTrim()
	require.EqualValues(t, neverCompacted, s.Head().Compacted)

	r.Advance(10 * time.Minute)
	s.foldAndTrim()
	require.Equal(t, old, s.Head().Compacted)
	require.True(t, s.Head().CanSkipCompacted("quiet", "", old-1))

	req := &pb.RangeRequest{Key: []byte("k"), Revision: old}
	require.Equal(t, "b", string(must(s.Range(t.Context(), req)).Kvs[0].Value))

	// If no store has compacted in time, the past is compacted all the same, and the present remains.
	r.Advance(2 * time.Hour)
	r.RunGC()
	req.Key = []byte("a") // is not in memory, and its region has a version to collect
	wait.Until(t, "the revision is gone", func() bool { return errorOf(s.Range(t.Context(), req)) != nil })
	require.Equal(t, rpctypes.ErrGRPCCompacted, errorOf(s.Range(t.Context(), req)))
	require.Equal(t, "c", string(s.get("k").Value))
}

func TestIdleStoreRenewsItsBase(t *testing.T) {
	s := start(t).open()
	first := s.latest().base.at
	wait.Until(t, "the base is newer", func() bool { return s.current.Load().base.at > first })
}

func TestTrimmedEventsAreNotSkipped(t *testing.T) {
	s := start(t).manual()
	first := s.put("k", "a")
	s.compact(s.put("k", "b"))
	require.Len(t, must(s.eventsFrom(first)), 2, "a watch that was current misses nothing")

	s.foldAndTrim()
	s.rebase()
	require.Equal(t, rpctypes.ErrGRPCCompacted, errorOf(s.eventsFrom(first)))
	require.Len(t, must(s.eventsFrom(first+1)), 1)
}
