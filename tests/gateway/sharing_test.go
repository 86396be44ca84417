package gateway

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// neighbours are two applications of one gateway. Without TLS, each is known by its keyspace.
type neighbours struct {
	*testGateway
	admin          rig.User
	greedy, modest string
}

func TestApplicationsShareAGateway(t *testing.T) {
	t.Parallel()
	cluster := rig.Start(t, rig.Options{})

	for name, c := range map[string]struct {
		run    func(neighbours, *testing.T)
		adjust func(*gateway.Options)
	}{
		"connections": {neighbours.leakedConnections, func(o *gateway.Options) { o.MaxConnections = 34 }},
		"flood":       {neighbours.silentConnections, func(o *gateway.Options) { o.MaxConnections = 34 }},
		"streams":     {neighbours.leakedStreams, func(o *gateway.Options) { o.MaxConnections = 34 }},
		"slow-lists":  {neighbours.unreadLists, func(o *gateway.Options) { o.Memory, o.Stall = 6<<20, time.Hour }},
		"proxy":       {neighbours.unreadListsOfAProxy, func(o *gateway.Options) { o.Memory, o.Stall = 6<<20, time.Hour }},
		"paused":      {neighbours.pausedWatches, func(o *gateway.Options) { o.Memory, o.Stall = 6<<20, 2*time.Second }},
		"turns":       {neighbours.listsTakeTurns, func(o *gateway.Options) { o.Timeout = wait.Deadline }},
		"page":        {neighbours.largePage, func(o *gateway.Options) { o.Memory, o.Timeout = 12<<20, wait.Deadline }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := neighbours{admin: rig.Plaintext(t, cluster.Endpoints()...), greedy: "greedy-" + name, modest: "modest-" + name}
			createEtcdKeyspace(t, n.admin, n.greedy)
			createEtcdKeyspace(t, n.admin, n.modest)
			n.testGateway = startGateway(t, cluster.Endpoints()[0], withEtcd(n.greedy, n.modest), c.adjust)
			n.awaitMetric("flotilla_gateway_ready 1")
			c.run(n, t)
		})
	}
}

// awaitFinding waits for a finding whose text has all the parts.
func (n neighbours) awaitFinding(code string, parts ...string) {
	n.t.Helper()
	wait.Passes(n.t, func(t *assert.CollectT) {
		list, _, err := n.admin.Admin().Findings(n.t.Context())
		require.NoError(t, err)
		require.True(t, slices.ContainsFunc(list.Findings, func(f admin.Finding) bool {
			return f.Code == code && !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(f.Text, part) })
		}), "%+v", list.Findings)
	})
}

func (n neighbours) assertNeverLimited(application string) {
	_, text := n.do(http.MethodGet, "/metrics", "")
	assert.Contains(n.t, text, "flotilla_gateway_connections")
	assert.NotContains(n.t, text, `limited_total{application="`+application)
}

func getText(path string) string { return "GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n" }

func (n neighbours) leakedConnections(t *testing.T) {
	var leaked []*etcdUser
	for u := n.etcd(n.greedy); u.put("a", 1) == nil; u = n.etcd(n.greedy) {
		leaked = append(leaked, u)
		require.Less(t, len(leaked), 34)
	}
	assert.GreaterOrEqual(t, len(leaked), 30, "a lone application gets nearly all")

	// These are more than the spare places too.
	for range 200 {
		_, responses := sendText(t, n.EtcdAddr(n.greedy), getText("/livez"))
		require.Equal(t, http.StatusOK, nextStatus(responses), "probes get through")
	}
	n.etcd(n.greedy).expectJSON("POST /v3/kv/put", `{"key":"YQ=="}`, http.StatusServiceUnavailable, "limit of 34 connections")
	for _, path := range []string{"/livez", "/metrics"} {
		_, responses := sendText(t, n.Addr(), getText(path))
		require.Equal(t, http.StatusOK, nextStatus(responses))
	}

	var modest []*etcdUser
	for range 12 {
		modest = append(modest, n.etcd(n.modest))
		require.NoError(t, modest[len(modest)-1].put("a", 1))
	}
	assert.True(t, leaked[0].conn.WaitForStateChange(leaked[0].ctx, connectivity.Ready), "it has made room")

	assert.Error(t, n.etcd(n.greedy).put("a", 1))
	for _, u := range modest {
		assert.Equal(t, connectivity.Ready, u.conn.GetState())
	}
	n.awaitFinding("application-limited", n.greedy, "connections", "gateway.max-connections")
	n.assertNeverLimited(n.modest)
}

func (n neighbours) silentConnections(t *testing.T) {
	old := n.etcd(n.greedy)
	require.NoError(t, old.put("a", 1))
	for range 100 {
		sendText(t, n.EtcdAddr(n.greedy), "")
	}

	assert.NoError(t, n.etcd(n.modest).put("a", 1))
	assert.NoError(t, n.etcd(n.greedy).put("a", 1), "a new connection replaces a silent one")
	assert.Equal(t, connectivity.Ready, old.conn.GetState())
}

func (n neighbours) leakedStreams(t *testing.T) {
	const lone, wanted = 7710, 600 // together more than the limit of 8192
	greedy, modest := n.etcd(n.greedy), n.etcd(n.modest)
	oldest, frozen := greedy.watch("a"), n.frozen(n.greedy)
	frozen.watch("b")
	require.NoError(t, greedy.put("b", 1<<20))
	open := func(u *etcdUser, name string, more, total int) {
		for range more {
			require.NoError(t, errorOnly(u.LeaseKeepAlive(u.ctx)))
		}
		n.awaitMetric(fmt.Sprintf("flotilla_gateway_etcd_streams{keyspace=%q} %d\n", name, total))
	}

	open(greedy, n.greedy, lone-2, lone)
	open(modest, n.modest, wanted, wanted)
	expectStatus(t, errorOnly(oldest.Recv()), codes.ResourceExhausted, "its share")
	assert.True(t, frozen.conn.WaitForStateChange(frozen.ctx, connectivity.Ready), "only that frees its unread event")
	n.assertNeverLimited(n.modest)
}

func (u *etcdUser) fill(prefix string, keys, size int) {
	for i := range keys {
		require.NoError(u.t, u.put(fmt.Sprint(prefix, i), size))
	}
}

// frozen returns a client that receives only the beginning of a response that it does not read.
func (n neighbours) frozen(name string) *etcdUser {
	return n.etcd(name, grpc.WithStaticStreamWindowSize(64<<10))
}

// beginList sends a request, and does not read its response.
func (u *etcdUser) beginList(prefix string) grpc.ClientStream {
	list, err := u.conn.NewStream(u.ctx, new(grpc.StreamDesc), etcdpb.KV_Range_FullMethodName)
	require.NoError(u.t, err)
	require.NoError(u.t, list.SendMsg(prefixRange(prefix)))
	return list
}

func (n neighbours) unreadLists(t *testing.T) {
	greedy, modest := n.frozen(n.greedy), n.etcd(n.modest)
	greedy.fill("k", 10, 256<<10) // of 4 MiB for responses
	modest.fill("k", 20, 100<<10)

	require.NoError(t, errorOnly(greedy.beginList("k").Header()))
	second := n.frozen(n.greedy).beginList("k")
	require.NoError(t, modest.getFromMemory("k0"))
	expectStatus(t, second.RecvMsg(new(etcdpb.RangeResponse)), codes.Unavailable, "this application's share")
	assert.Equal(t, connectivity.Ready, greedy.conn.GetState(), "nobody else has needed its memory")

	page, err := modest.Range(modest.ctx, prefixRange("k"))
	require.NoError(t, err)
	assert.Len(t, page.Kvs, 20)
	assert.True(t, greedy.conn.WaitForStateChange(greedy.ctx, connectivity.Ready))
	n.awaitFinding("application-limited", n.greedy, "gateway.memory-limit")
	n.assertNeverLimited(n.modest)
}

func (n neighbours) unreadListsOfAProxy(t *testing.T) {
	proxy := n.etcd(n.greedy, grpc.WithStaticStreamWindowSize(64<<10), asProxy)
	modest := n.etcd(n.modest)
	proxy.fill("k", 10, 256<<10)
	modest.fill("k", 20, 100<<10)

	watch, list := proxy.watch("a"), proxy.beginList("k")
	require.NoError(t, errorOnly(list.Header()))
	require.NoError(t, errorOnly(modest.Range(modest.ctx, prefixRange("k"))))
	assert.Error(t, list.RecvMsg(new(etcdpb.RangeResponse)))

	require.NoError(t, proxy.put("a", 1))
	assert.NoError(t, errorOnly(watch.Recv()), "the other calls of the connection go on")
}

func (n neighbours) pausedWatches(t *testing.T) {
	paused, writer := n.frozen(n.greedy), n.etcd(n.greedy)
	watch := paused.watch("a")
	require.NoError(t, writer.put("a", 1<<20))

	// A response that is not a watch's ends its connection when the time has passed. Two of them in a
	// row take longer than the watch has.
	for range 2 {
		other := n.frozen(n.greedy)
		require.NoError(t, errorOnly(other.beginList("a").Header()))
		require.True(t, other.conn.WaitForStateChange(other.ctx, connectivity.Ready))
	}
	event, err := watch.Recv()
	require.NoError(t, err)
	assert.Len(t, event.Events[0].Kv.Value, 1<<20)

	// Frozen watches do not keep the memory from their own application.
	for range 2 {
		paused.watch("a")
	}
	require.NoError(t, writer.put("a", 1200<<10))
	wait.Until(t, "the frozen watches are ended", func() bool {
		require.NoError(t, writer.getFromMemory("a"))
		return paused.conn.GetState() != connectivity.Ready
	})
}

// A list that finds no turn begins again, which its client must not notice.
func (n neighbours) listsTakeTurns(t *testing.T) {
	greedy, modest := n.etcd(n.greedy), n.etcd(n.modest)
	greedy.fill("k", 14, 256<<10) // more than one read from a store
	modest.fill("k", 1, 1)

	var lists sync.WaitGroup
	for range 32 {
		lists.Go(func() {
			for range 3 {
				assert.NoError(t, errorOnly(modest.Range(modest.ctx, prefixRange("k")))) // alone, greedy gets more turns
				page, err := greedy.Range(greedy.ctx, prefixRange("k"))
				assert.NoError(t, err)
				assert.Equal(t, 14, len(page.GetKvs()))
			}
		})
	}
	lists.Wait()
}

func (n neighbours) largePage(t *testing.T) {
	greedy, modest := n.etcd(n.greedy), n.etcd(n.modest)
	greedy.fill("k", 8, 128<<10)
	modest.fill("k", 14, 256<<10) // of 8 MiB for responses
	modest.fill("l", 12, 256<<10)

	listing, stop := context.WithCancel(greedy.ctx)
	var lists sync.WaitGroup
	for range 32 {
		lists.Go(func() {
			for listing.Err() == nil {
				_, _ = greedy.Range(listing, prefixRange("k")) // it may reach its share
			}
		})
	}
	for range 5 {
		page, err := modest.Range(modest.ctx, prefixRange("k"))
		assert.NoError(t, err)
		assert.Len(t, page.GetKvs(), 14)
	}
	stop()
	lists.Wait()
	n.assertNeverLimited(n.modest)

	_, err := modest.Range(modest.ctx, &etcdpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("m"), Limit: 10_000})
	expectStatus(t, err, codes.ResourceExhausted, "gateway.memory-limit")
	n.awaitFinding("response-too-large", n.modest, "gateway.memory-limit")
}
