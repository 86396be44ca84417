package server_test

import (
	"sync"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/raftstore/traffic"
)

// queries records the calls of Options.Served.
type queries struct {
	mu     sync.Mutex
	counts map[traffic.Query]int
}

func (q *queries) watch(o *server.Options) {
	q.counts = map[traffic.Query]int{}
	o.Served = func(_ uint64, kind traffic.Query, n int) {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.counts[kind] += n
	}
}

func (q *queries) require(t *testing.T, want map[traffic.Query]int) {
	t.Helper()
	q.mu.Lock()
	defer q.mu.Unlock()
	require.Equal(t, want, q.counts)
	clear(q.counts)
}

func TestServedRequestsAreCountedByKind(t *testing.T) {
	var q queries
	eachDoor(t, q.watch, func(t *testing.T, call caller) {
		write(t, call, ms(1), ms(2), "a", "1", "b", "2")
		ask[kvrpcpb.GetResponse](t, call, get(ms(3), "a"))
		ask[kvrpcpb.ScanResponse](t, call, &kvrpcpb.ScanRequest{Context: kctx(), Version: ms(3), Limit: 5})
		ask[kvrpcpb.BatchRollbackResponse](t, call, &kvrpcpb.BatchRollbackRequest{Context: kctx(), StartVersion: ms(4), Keys: [][]byte{[]byte("a")}})
		q.require(t, map[traffic.Query]int{traffic.Prewrite: 1, traffic.Commit: 1, traffic.Get: 1, traffic.Scan: 1, traffic.Rollback: 1})

		stale := kctx()
		stale.RegionEpoch.Version++
		call(t, &kvrpcpb.RawGetRequest{Context: stale, Key: []byte("a")}, new(kvrpcpb.RawGetResponse))
		call(t, &kvrpcpb.RawPutRequest{Context: stale, Key: []byte("a"), Value: []byte("1")}, new(kvrpcpb.RawPutResponse))
		q.require(t, map[traffic.Query]int{})
	})

	l := start(t, q.watch).open(t)
	l.send(putCmd("a", "1"), putCmd("b", "2"), deleteCmd("c"), getCmd("a"), getCmd("b"), getCmd("c"))
	l.collect(6)
	q.require(t, map[traffic.Query]int{traffic.Put: 2, traffic.Delete: 1, traffic.Get: 3})
}
