package gateway

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (c etcdCase) setQuota(t *testing.T, bytes, requests uint64) {
	_, _, err := c.keyspaces.SetQuota(t.Context(), c.name, keyspaceadmin.QuotaRequest{Bytes: &bytes, Requests: &requests})
	require.NoError(t, err)
}

func (c etcdCase) quotaOfBytes(t *testing.T) {
	g, u := c.start(t)
	lease, value := u.grant(), make([]byte, 1<<20)
	rand.Read(value)
	require.NoError(t, errorOnly(u.Put(u.ctx, &etcdpb.PutRequest{Key: []byte("a"), Value: value})))

	// The keyspace is far above this quota, so stores reject ordinary puts to the journal.
	watch := u.watch("a")
	c.setQuota(t, 100<<10, 0)
	require.ErrorIs(t, errorOnly(watch.Recv()), rpctypes.ErrGRPCStopped, "the gateway opens the keyspace again")
	wait.Passes(t, func(t *assert.CollectT) {
		k, _, err := c.keyspaces.Show(u.ctx, c.name)
		require.NoError(t, err)
		require.True(t, k.Full && len(k.Unconfirmed) == 0)

		s, err := u.Status(u.ctx, new(etcdpb.StatusRequest))
		require.NoError(t, err)
		require.Greater(t, s.DbSize, s.DbSizeQuota)
	})

	assert.ErrorIs(t, u.put("b", 1), rpctypes.ErrGRPCNoSpace)
	assert.ErrorIs(t, errorOnly(u.LeaseGrant(u.ctx, &etcdpb.LeaseGrantRequest{TTL: 60})), rpctypes.ErrGRPCNoSpace)
	u.expectJSON("POST /v3/kv/txn", `{"success":[{"request_put":{"key":"Yg=="}}]}`, 429, "space exceeded")
	u.expectJSON("POST /v3/kv/txn", `{"success":[{"request_delete_range":{"key":"Yg=="}}]}`, 200, "succeeded")
	g.awaitMetric(`flotilla_gateway_etcd_no_space{keyspace="quota-of-bytes"} 1`)
	g.awaitMetric(`flotilla_gateway_etcd_serving{keyspace="quota-of-bytes"} 1`)
	u.expectJSON("POST /v3/maintenance/alarm", "{}", 200, "NOSPACE")
	u.expectJSON("GET /health", "", 503, "NOSPACE")
	u.expectJSON("GET /health?exclude=NOSPACE", "", 200, "true")

	u.expectJSON("POST /v3/lease/keepalive", fmt.Sprintf(`{"ID":"%d"}`, lease), 200, `"TTL":"3600"`)
	u.expectJSON("POST /v3/kv/deleterange", `{"key":"YQ=="}`, 200, `"deleted":"1"`)
	u.expectJSON("POST /v3/kv/compaction", `{"revision":3}`, 200, `"revision":"3"`)

	c.setQuota(t, 1<<30, 0)
	wait.NoError(t, "puts are accepted again", func() error { return u.put("b", 1) })
}

func (c etcdCase) quotaOfRequests(t *testing.T) {
	c.setQuota(t, 0, 5)
	_, u := c.start(t)

	// These requests reach no store.
	var served, rejected atomic.Int64
	var crowd sync.WaitGroup
	for range 200 {
		crowd.Go(func() {
			if _, err := u.Alarm(u.ctx, new(etcdpb.AlarmRequest)); err == nil {
				served.Add(1)
			} else if assert.ErrorIs(t, err, rpctypes.ErrGRPCRequestTooManyRequests) {
				rejected.Add(1)
			}
		})
	}
	crowd.Wait()

	assert.Positive(t, served.Load())
	assert.Positive(t, rejected.Load())
}

func (c etcdCase) sizes(t *testing.T) {
	g, plain := c.start(t)
	for _, u := range []*etcdUser{plain, g.etcd(c.name, grpc.WithDefaultCallOptions(grpc.UseCompressor("gzip")))} {
		assert.NoError(t, u.put("a", 1500<<10))
		assert.NoError(t, u.getFromMemory("a"))
		assert.ErrorIs(t, u.put("a", 1600<<10), rpctypes.ErrGRPCRequestTooLarge)
		assert.ErrorIs(t, u.put("a", 4<<20), rpctypes.ErrGRPCRequestTooLarge)
	}
	plain.expectJSON("POST /v3/kv/put", `{"key":"YQ==","value":"`+strings.Repeat("AAAA", 500<<10)+`"}`, 200, "revision")

	const huge = "POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9999999\r\n\r\n"
	_, response := sendText(t, g.EtcdAddr(c.name), huge)
	assert.Equal(t, 400, nextStatus(response))

	_, err := plain.Txn(plain.ctx, &etcdpb.TxnRequest{Compare: slices.Repeat([]*etcdpb.Compare{{}}, 100_000)})
	assert.ErrorIs(t, err, rpctypes.ErrGRPCTooManyOps)
}

func (c etcdCase) memory(t *testing.T) {
	const keys = 20
	_, u := c.start(t, func(o *gateway.Options) { o.Memory = 3 << 19 }) // 1 MiB is for responses
	for i := range keys {
		require.NoError(t, u.put(fmt.Sprint("k", i), 100<<10))
	}

	expectStatus(t, errorOnly(u.Range(u.ctx, prefixRange("k"))), codes.ResourceExhausted, "in pages")
	u.expectJSON("POST /v3/kv/range", `{"key":"AA==","range_end":"AA=="}`, 429, "in pages")
	_, err := u.DeleteRange(u.ctx, &etcdpb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), PrevKv: true})
	expectStatus(t, err, codes.ResourceExhausted, "in pages")

	// No two of these pages fit into the memory together.
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			page := prefixRange("k")
			page.Limit = 6
			resp, err := u.Range(u.ctx, page)
			assert.NoError(t, err)
			assert.Equal(t, 6, len(resp.GetKvs()))
		})
	}
	readers.Wait()

	stream, err := u.RangeStream(u.ctx, prefixRange("k"))
	streamed := 0
	for err == nil {
		var part *etcdpb.RangeStreamResponse
		part, err = stream.Recv()
		streamed += len(part.GetRangeResponse().GetKvs())
	}
	assert.Equal(t, io.EOF, err)
	assert.Equal(t, keys, streamed)

	// A short request of unknown length keeps no memory while it waits.
	lock := func(lease int64) {
		body := fmt.Sprintf(`{"name":"bA==","lease":"%d"}`, lease)
		resp, err := u.web.Post(u.url+"/v3/lock/lock", "application/json", io.MultiReader(strings.NewReader(body)))
		if assert.NoError(t, err) {
			assert.Equal(t, 200, resp.StatusCode)
			assert.NoError(t, resp.Body.Close())
		}
	}
	first, second := u.grant(), u.grant()
	lock(first)
	readers.Go(func() { lock(second) })
	u.awaitCount("l", 2)

	assert.NoError(t, u.put("a", 100<<10))
	require.NoError(t, errorOnly(u.LeaseRevoke(u.ctx, &etcdpb.LeaseRevokeRequest{ID: first})))
	readers.Wait()
}

func (c etcdCase) slowLists(t *testing.T) {
	g, u := c.start(t, func(o *gateway.Options) {
		o.Memory = 15 << 19 // two lists do not fit the requests' part, nor one and an election the responses'
		o.Timeout, o.Stall = wait.Deadline, wait.Deadline
	})
	for i := range 3 {
		require.NoError(t, u.put(fmt.Sprint("k/", i), 1<<20))
	}

	// Nobody reads these lists.
	slow := g.etcd(c.name, grpc.WithStaticStreamWindowSize(64<<10))
	ctx, closeAll := context.WithCancel(u.ctx)
	defer closeAll()
	for range 2 {
		require.NoError(t, errorOnly(slow.RangeStream(ctx, prefixRange("k"))))
	}
	g.awaitMetric(`flotilla_gateway_etcd_streams{keyspace="slow-lists"} 2`)

	leader := func(ctx context.Context) error {
		return errorOnly(v3electionpb.NewElectionClient(u.conn).Leader(ctx, &v3electionpb.LeaderRequest{Name: []byte("k")}))
	}
	wait.Until(t, "an election that reads much waits for memory", func() bool {
		brief, cancel := context.WithTimeout(u.ctx, time.Second)
		defer cancel()
		return status.Code(leader(brief)) == codes.DeadlineExceeded
	})
	assert.NoError(t, u.put("a", 100<<10), "lists leave room for requests")

	closeAll()
	assert.NoError(t, leader(u.ctx))
	list, err := u.RangeStream(u.ctx, prefixRange("a"))
	require.NoError(t, err)
	assert.NoError(t, errorOnly(list.Recv()))
}

// withOneList gives a gateway the place for one streamed list, and little patience.
func withOneList(o *gateway.Options) {
	o.Memory, o.Stall, o.Timeout = 15<<19, time.Second, wait.Deadline
}

// countStreamed lists a prefix with RangeStream.
func (u *etcdUser) countStreamed(prefix string) int {
	list, err := u.RangeStream(u.ctx, prefixRange(prefix))
	require.NoError(u.t, err)
	return u.countRest(list)
}

func (u *etcdUser) countRest(list etcdpb.KV_RangeStreamClient) (keys int) {
	for {
		part, err := list.Recv()
		if err == io.EOF {
			return keys
		}
		require.NoError(u.t, err)
		keys += len(part.RangeResponse.Kvs)
	}
}

func (c etcdCase) pausedList(t *testing.T) {
	const keys = 3
	g, u := c.start(t, withOneList)
	for i := range keys {
		require.NoError(t, u.put(fmt.Sprint("k/", i), 1<<20))
	}

	slow := g.etcd(c.name, grpc.WithStaticStreamWindowSize(64<<10))
	pause := func() etcdpb.KV_RangeStreamClient {
		list, err := slow.RangeStream(u.ctx, prefixRange("k"))
		require.NoError(t, err)
		require.NoError(t, errorOnly(list.Header()))
		return list
	}
	watch, paused := slow.watch("a"), pause()

	// A call without a request fails when the gateway's patience ends, so the list has stalled by then.
	for range 2 {
		silent, err := g.etcd(c.name).conn.NewStream(u.ctx, &grpc.StreamDesc{ClientStreams: true}, etcdpb.KV_Put_FullMethodName)
		require.NoError(t, err)
		require.Error(t, silent.RecvMsg(new(etcdpb.PutResponse)))
	}
	require.NoError(t, u.put("a", 1))
	require.NoError(t, errorOnly(watch.Recv()))
	require.Equal(t, keys, u.countRest(paused))

	// A paused list yields its place, even to its own application.
	paused = pause()
	require.Equal(t, 1, u.countStreamed("a"))
	require.Error(t, errorOnly(paused.Recv()))
}

func (c etcdCase) streamsWithoutARequest(t *testing.T) {
	g, u := c.start(t, func(o *gateway.Options) { o.Stall = time.Second })
	u.awaitCount("a", 0)

	const observe = "POST /v3/election/observe HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
	_, response := sendText(t, g.EtcdAddr(c.name), observe)
	list, err := u.conn.NewStream(u.ctx, &grpc.StreamDesc{ServerStreams: true}, etcdpb.KV_RangeStream_FullMethodName)
	require.NoError(t, err)

	assert.Equal(t, codes.Unavailable, status.Code(list.RecvMsg(new(etcdpb.RangeStreamResponse))))
	assert.GreaterOrEqual(t, nextStatus(response), 400)
}

func (c etcdCase) limitOfStreams(t *testing.T) {
	const limit, step = 7710, 3855 // what a lone application gets of 8192
	g, u := c.start(t, func(o *gateway.Options) { o.MaxConnections = 100 })
	require.NoError(t, u.put("a", 1))

	ctx, closeAll := context.WithCancel(u.ctx)
	defer closeAll()
	for open := step; open <= limit; open += step {
		for range step {
			require.NoError(t, errorOnly(u.LeaseKeepAlive(ctx)))
		}
		g.awaitMetric(fmt.Sprintf(`flotilla_gateway_etcd_streams{keyspace="streams"} %d`, open))
	}

	extra, err := u.LeaseKeepAlive(ctx)
	require.NoError(t, err)
	expectStatus(t, errorOnly(extra.Recv()), codes.ResourceExhausted, "limit of 8192")
	assert.NoError(t, u.put("a", 1), "streams leave room for requests")

	closeAll()
	g.awaitMetric(`flotilla_gateway_etcd_streams{keyspace="streams"} 0`)
	u.watch("a")
}

// heldStream delivers no response of a store while its lock is held.
type heldStream struct {
	grpc.ClientStream
	hold *sync.RWMutex
}

func (s heldStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	s.hold.RLock()
	defer s.hold.RUnlock()
	return err
}

func (c etcdCase) unknownOutcome(t *testing.T) {
	var hold sync.RWMutex
	intercept := func(
		ctx context.Context, d *grpc.StreamDesc, cc *grpc.ClientConn, name string, open grpc.Streamer, o ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		stream, err := open(ctx, d, cc, name, o...)
		return heldStream{stream, &hold}, err
	}
	g, u := c.start(t, func(o *gateway.Options) {
		o.Timeout = 200 * time.Millisecond
		o.Client.DialOptions = []grpc.DialOption{grpc.WithChainStreamInterceptor(intercept)}
	})
	etcd := u.clientv3()
	wait.NoError(t, "the keyspace is served", func() error { return u.put("a", 1) })

	hold.Lock()
	defer hold.Unlock()

	// clientv3 would repeat a grant after Unavailable.
	assert.Equal(t, rpctypes.ErrTimeout, errorOnly(etcd.Grant(u.ctx, 60)))
	g.awaitMetric(`request_duration_seconds_count{call="lease_grant",keyspace="unknown-outcome"} 1` + "\n")
	u.expectJSON("POST /v3/kv/put", `{"key":"YQ=="}`, 500, "etcdserver: request timed out")
	assert.Equal(t, codes.Unavailable, status.Code(errorOnly(u.Range(u.ctx, prefixRange("a")))), "a read may be repeated")
}
