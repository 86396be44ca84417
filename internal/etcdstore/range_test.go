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
	"github.com/flotillakv/flotilla/testcluster"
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
		if i == 15 { // the store must count again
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
	r := start(t, testcluster.GCLifeTime(time.Hour))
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
