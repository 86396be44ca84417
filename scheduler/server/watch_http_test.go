package server_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// getRoute sends a request with headers, given as names and values.
func getRoute(t *testing.T, addr, route string, headers ...string) *http.Response {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), watchPatience)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/pd/api/v1/"+route, nil)
	require.NoError(t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	web := network.HTTPClient(nil)
	t.Cleanup(web.CloseIdleConnections)
	resp, err := web.Do(req)
	require.NoError(t, err)
	t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

// sentEvents reads server-sent events.
type sentEvents struct{ *bufio.Reader }

func openEvents(t *testing.T, addr, query string, headers ...string) sentEvents {
	t.Helper()
	resp := getRoute(t, addr, "flotilla/topology/stream?"+query, headers...)
	require.Equal(t, "text/event-stream", resp.Header.Get("Content-Type"))
	return sentEvents{bufio.NewReader(resp.Body)}
}

// next returns the next event that has changes.
func (e sentEvents) next(t *testing.T) (event admin.Topology) {
	t.Helper()
	for len(event.Changes) == 0 {
		var lines [3]string
		for i := range lines {
			var err error
			lines[i], err = e.ReadString('\n')
			require.NoError(t, err)
		}
		require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(lines[1], "data: ")), &event))
		require.Equal(t, []string{fmt.Sprintf("id: %d\n", event.Revision), "\n"}, []string{lines[0], lines[2]})
	}
	return event
}

func awaitWatchers(t *testing.T, s *server.Server, n int) {
	t.Helper()
	wait.Passes(t, func(c *assert.CollectT) {
		require.Contains(c, metricsOf(c, s), fmt.Sprintf("\nflotilla_scheduler_topology_watchers %d\n", n))
	})
}

// longKeys returns keys that make a snapshot larger than the buffers of a connection.
func longKeys(n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("%04d%s", i, strings.Repeat("k", 8000)))
	}
	return keys
}

func TestLongPollAndServerSentEvents(t *testing.T) {
	t.Parallel()
	c := config(t.TempDir())
	c.StatusAddr = "127.0.0.1:0"
	r := newRig(t, c)
	r.split(t, r.bootstrap(t), longKeys(9)...)
	var revision uint64
	api := apiOf(t, r.Server).Tracking(&revision)
	whole, _, err := api.Topology(t.Context(), admin.TopologyQuery{Kinds: []string{"region", "settings"}})
	require.NoError(t, err)
	require.True(t, whole.Snapshot)
	require.Len(t, whole.Changes, 11, "several pages are one response")

	query := admin.TopologyQuery{After: whole.Revision, Kinds: []string{"settings"}, Wait: time.Millisecond}
	mark, raw, err := api.Topology(t.Context(), query)
	require.NoError(t, err)
	require.JSONEq(t, fmt.Sprintf(`{"changes": [], "revision": %d}`, mark.Revision), string(raw))

	events, polled := openEvents(t, r.StatusAddr(), "kind=settings"), make(chan *admin.Topology, 1)
	require.True(t, events.next(t).Snapshot)
	query.Wait = time.Minute
	go func(api *admin.Client) {
		changed, _, err := api.Topology(t.Context(), query)
		assert.NoError(t, err)
		polled <- changed
	}(apiOf(t, r.Server))
	awaitWatchers(t, r.Server, 2)
	require.NoError(t, second(api.ChangeSettings(t.Context(), map[string]any{"leader-schedule-limit": 77})))
	changed := receive(t, polled)
	require.Contains(t, string(changed.Changes[0].Settings), `"schedule.leader-schedule-limit":77`)
	require.GreaterOrEqual(t, revision, changed.Changes[0].Revision, "the change has returned its revision")
	require.Equal(t, changed.Changes, events.next(t).Changes)
	resumed := openEvents(t, r.Addr(), "kind=settings&after=1", "Last-Event-ID", fmt.Sprint(whole.Revision)).next(t)
	require.False(t, resumed.Snapshot)
	require.Equal(t, changed.Changes, resumed.Changes)

	for route, why := range map[string]string{
		"topology?after=-1": "is not a revision", "topology/stream?after=x": "is not a revision", "topology?kind=stores": "is not one of store, region",
		"topology?wait=30": "is not a duration such as 30s", "topology?wait=1h": "of at most 5m", "topology?skip_region_snapshot=maybe": "true or false",
	} {
		resp := getRoute(t, r.Addr(), "flotilla/"+route)
		require.Equal(t, errcode.InvalidRequest, resp.Header.Get(errcode.Header), route)
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Contains(t, string(body), why)
	}
	require.Equal(t, http.StatusBadRequest, getRoute(t, r.Addr(), "stores", admin.MinRevisionHeader, "soon").StatusCode)
}

func TestRevisionsAndWatchesThroughFollowers(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	var servers []*server.Server
	for _, c := range steady(t) {
		c.StatusAddr = "127.0.0.1:0"
		servers = append(servers, start(t, c))
	}
	defer stopAll(servers...)
	elect(t, servers)
	store := rigOf(t, servers[0]).bootstrap(t).Peers[0].StoreId
	leave := server.CrowdCalls(servers[1])
	events := openEvents(t, servers[1].Addr(), "kind=store")
	leave()
	first := events.next(t)

	var revision uint64
	writer, reader := apiOf(t, servers[1]).Tracking(&revision), apiOf(t, servers[2]).Tracking(&revision)
	label := func(zone string) {
		require.NoError(t, second(writer.Do(t.Context(), http.MethodPost, fmt.Sprintf("/pd/api/v1/store/%d/label", store), map[string]string{"zone": zone}, nil)))
	}
	label("b")
	for found := false; !found; {
		for _, c := range events.next(t).Changes {
			found = found || c.Store.Labels["zone"] == "b" && first.Revision < c.Revision && c.Revision <= revision
		}
	}
	expectLabel := func(c *assert.CollectT) {
		shown, _, err := reader.Store(t.Context(), store)
		require.NoError(c, err)
		require.Equal(c, "b", shown.Store.Labels["zone"])
	}
	wait.Passes(t, expectLabel)
	require.NoError(t, second(reader.Do(t.Context(), http.MethodGet, "/pd/api/v1/members", nil, nil)), "a follower answers this itself")
	future := revision + 1<<40
	_, _, err := apiOf(t, servers[2]).Tracking(&future).Store(t.Context(), store)
	require.ErrorContains(t, err, "is ahead of the cluster")

	before := revision
	lead(t, servers[2], "s2")
	// The follower aborts the stream if it learns of the new leader before the old one has ended it.
	if _, err := io.Copy(io.Discard, events); err != nil {
		require.ErrorIs(t, err, io.ErrUnexpectedEOF, "the stream ends with the term")
	}
	wait.Passes(t, expectLabel)
	require.Greater(t, revision, before)
	wait.Passes(t, func(c *assert.CollectT) {
		next, _, err := writer.Topology(t.Context(), admin.TopologyQuery{After: before, Wait: time.Minute})
		require.NoError(c, err)
		require.True(c, next.Snapshot, "the revision belongs to an earlier leader")
	})
}

func TestHealthMeetsADemand(t *testing.T) {
	t.Parallel()
	r := newRig(t, config(t.TempDir()))
	r.bootstrap(t)
	require.Len(t, r.Health().Stores, 3)
	server.KeepHealth(r.Server)
	r.putStore(t)
	require.Len(t, r.Health().Stores, 3, "the report is cached")
	revision := getRoute(t, r.Addr(), "stores").Header.Get(admin.RevisionHeader)
	var report struct{ Stores []any }
	require.NoError(t, json.NewDecoder(getRoute(t, r.Addr(), "flotilla/health", admin.MinRevisionHeader, revision).Body).Decode(&report))
	require.Len(t, report.Stores, 4)
}

// Each watcher's snapshot is larger than the buffers between it and the scheduler.
func TestStalledWatchersEndWithTheTerm(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	c := config(t.TempDir())
	c.StatusAddr = "127.0.0.1:0"
	r := newRig(t, c)
	r.pd = pdpb.NewPDClient(dial(t, r.Addr(), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30))))
	r.split(t, r.bootstrap(t), longKeys(500)...)
	stall := func() *http.Response {
		openWatch(t, dial(t, r.Addr(), grpc.WithStaticStreamWindowSize(1<<16)), watchOf())
		openEvents(t, r.Addr(), "")
		poll := getRoute(t, r.StatusAddr(), "flotilla/topology")
		awaitWatchers(t, r.Server, 3)
		return poll
	}
	poll, watchers := stall(), server.WatchersOfThisTerm(r.Server)
	r.putStore(t) // the scheduler is not held up
	require.NoError(t, second(server.Database(r.Server).Delete(t.Context(), "/flotilla/leader")))
	wait.Passes(t, func(c *assert.CollectT) { require.True(c, watchers() == 0 && r.Leading()) })
	require.Error(t, second(io.Copy(io.Discard, poll.Body)), "an incomplete snapshot does not look complete")
	stall()
	stop(t, r.Server)
}

func TestAnEventSourceReconnectsWhileNoMemberLeads(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	leading := newRig(t, config(t.TempDir()))
	leading.bootstrap(t)
	require.True(t, openEvents(t, leading.Addr(), "", "Accept", "text/event-stream").next(t).Snapshot)

	alone := three(t)[0]
	alone.StatusAddr = "127.0.0.1:0"
	s := start(t, alone)
	defer stopAll(s)
	addr := s.StatusAddr()
	require.Equal(t, http.StatusServiceUnavailable, getRoute(t, addr, "flotilla/topology/stream").StatusCode)
	text, err := io.ReadAll(openEvents(t, addr, "", "Accept", "text/event-stream", "Last-Event-ID", "7"))
	require.NoError(t, err)
	require.Contains(t, string(text), "id: 7\nevent: error\ndata: {\"error\":")
}
