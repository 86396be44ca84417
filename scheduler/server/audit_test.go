package server_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/security/securitytest"
)

func TestEventsOfRequests(t *testing.T) {
	t.Parallel()
	p := newPDTool(t)
	api := apiOf(t, p.Server)
	page, _, err := api.Events(t.Context(), admin.EventQuery{Store: p.stores[0]})
	require.NoError(t, err)
	require.NotEmpty(t, page.Events) // on a slow machine, the store is disconnected by now
	require.Equal(t, admin.Caller{Cause: "store", Request: "PutStore", Address: "127.0.0.1"}, page.Events[0].Caller)
	require.WithinDuration(t, time.Now(), page.Events[0].Time, time.Hour)

	p.ok("POST schedulers/all", `{"delay": 3600}`)
	page, _, err = api.Events(t.Context(), admin.EventQuery{})
	require.NoError(t, err)
	last := fmt.Sprint(p.stores[3])
	for _, step := range [][3]string{
		{"POST config", `{"max-replicas": 2}`, "setting: replication.max-replicas changed from 3 (configured) to 2"},
		{"POST config", `{"max-replicas": 2}`},
		{"POST config", `{"max-replicas": "many"}`},
		{"POST flotilla/settings/confirm"},
		{"POST stores/limit", `{"rate": 9, "type": "add-peer"}`, "setting: store_limits.all.add changed from unset to 9"},
		{"POST store/" + last + "/label", `{"zone": "west"}`, "store: store " + last + " has the labels zone=west (was zone=east)"},
		{"DELETE store/" + last, "", "store: store " + last + " is being removed"},
		{"POST store/" + last + "/state?state=Up", "", "store: store " + last + " stays: its removal is canceled"},
		{"DELETE stores/remove-tombstone"},
		{"POST operators", `{"name": "split-region", "region_id": 104, "keys": ["736563726574"]}`, "operator: split-region of region 104 is started"},
		{"DELETE operators/104", "", "operator: split-region of region 104 is canceled"},
		{"DELETE operators", "", "operator: all operators are canceled (0)"},
		{"POST regions/split", `{"split_keys": ["61"]}`, "operator: regions are asked to split (keys: 1)"},
		{"POST flotilla/gc/holds", `{"name": "a b", "ttl": "1h"}`, `gc: barrier "a b" is set at ... with the ttl 1h`},
		{"DELETE flotilla/gc/holds?name=a+b", "", `gc: hold "a b" is released`},
		{"POST members/name/" + config("").Name, `{"leader-priority": 2}`, "member: the priority of member " + config("").Name + " changed from 0 to 2"},
		{"POST admin/unsafe/remove-failed-stores", `{"old_copies": true, "plan_only": true}`, "recovery: a plan is requested for a recovery without the stores []"},
	} {
		p.do(step[0], step[1])
		page, _, err = api.Events(t.Context(), admin.EventQuery{After: &page.Next})
		require.NoError(t, err)
		events := slices.DeleteFunc(page.Events, func(e admin.Event) bool { return e.Action == "disconnected" }) // on a slow machine
		if step[2] == "" {
			require.Empty(t, events, step[0])
			continue
		}
		require.Len(t, events, 1, step[0])
		got := events[0].Kind + ": " + events[0].Text
		if begin, end, varies := strings.Cut(step[2], "..."); !varies || !strings.HasPrefix(got, begin) || !strings.HasSuffix(got, end) {
			require.Equal(t, step[2], got)
		}
		request, _, _ := strings.Cut(strings.Replace(step[0], " ", " /pd/api/v1/", 1), "?")
		require.Equal(t, admin.Caller{Cause: "request", Request: request, Address: "127.0.0.1"}, events[0].Caller)
	}

	for query, why := range map[string]string{
		"after=-1": "not the id of an event", "limit=1001": "from 1 to 1000", "store=x": "not the id of a store", "kind=stores": "not one of store,",
		"since=today": "not a time", "after=1&wait=31s": "at most 30s", "wait=1s": "wait needs after",
	} {
		p.rejects("GET flotilla/events?"+query, "", http.StatusBadRequest, why)
	}
}

// eventless rejects the writes of events while it is failing.
type eventless struct {
	storage.KV
	failing *atomic.Bool
}

func (kv eventless) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	if kv.failing.Load() && slices.ContainsFunc(txn.Then, func(op storage.Op) bool { return op.Key == storage.NewestEventPath }) {
		return 0, errors.New("no room")
	}
	return kv.KV.Commit(ctx, txn)
}

func TestEventsComeBeforeAcknowledgements(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	r := rigOf(t, startOn(t, config(t.TempDir()), server.Wrapping(server.Host{}, func(kv storage.KV) storage.KV { return eventless{kv, &failing} })))
	region, p := r.bootstrap(t), &pdTool{rig: r, t: t}
	failing.Store(true)
	p.rejects("POST config", `{"max-replicas": 2}`, http.StatusServiceUnavailable, "no room")
	require.Contains(t, p.ok("GET config/replicate", ""), `"max-replicas":3`)
	p.rejects("DELETE operators", "", http.StatusServiceUnavailable, "its event could not be stored")
	r.split(t, region, "a") // ids and heartbeats go on

	failing.Store(false)
	page, _, err := apiOf(t, r.Server).Events(t.Context(), admin.EventQuery{After: new(uint64), Kinds: []string{"operator", "setting"}, Wait: admin.MaxEventWait})
	require.NoError(t, err)
	require.Len(t, page.Events, 1)
	require.Contains(t, page.Events[0].Text, "all operators are canceled")
}

func TestEventsNameTheOriginalCaller(t *testing.T) {
	t.Parallel()
	ca, cs := securitytest.New(t), several(t, 2)
	for i := range cs {
		c := &cs[i]
		c.ClientURLs, c.PeerURLs = "https://127.0.0.1:0", strings.Replace(c.PeerURLs, "http:", "https:", 1)
		host, _, _ := strings.Cut(strings.TrimPrefix(c.PeerURLs, "https://"), ":")
		c.Security = ca.Write(t, t.TempDir(), "scheduler", -time.Hour, time.Hour, "127.0.0.1", host)
		c.Security.SchedulerCN, c.Lease = []string{"scheduler"}, 60
	}
	cs[1].ElectionInterval = quantity.Duration(30 * time.Second) // it leads only when it is asked to
	leader := start(t, cs[0])
	cs[1].Join = "https://" + leader.Addr()
	follower := start(t, cs[1])
	defer stopAll(leader, follower)
	wait.Until(t, "the follower has joined, and the leader leads", func() bool { return follower.ClusterID() != 0 && leader.Leading() })

	const invented = "certificate=bob&address=elsewhere&via=s1&token="
	files := ca.Write(t, t.TempDir(), "alice", -time.Hour, time.Hour)
	web, err := files.HTTPClient(nil)
	require.NoError(t, err)
	defer web.CloseIdleConnections()
	at := func(s *server.Server) *admin.Client {
		return admin.NewClient("https://"+s.Addr(), func(r *http.Request) (*http.Response, error) {
			r.Header.Set("Flotilla-Caller", invented)
			return web.Do(r)
		})
	}
	expect := func(text, via string) {
		t.Helper()
		var page *admin.Events
		wait.Passes(t, func(c *assert.CollectT) {
			page, _, err = at(follower).Events(t.Context(), admin.EventQuery{Certificate: "alice", Limit: 1})
			require.NoError(c, err)
		})
		require.Len(t, page.Events, 1)
		e := page.Events[0]
		require.Contains(t, e.Text, text)
		require.Equal(t, []string{"127.0.0.1", via}, []string{e.Address, e.Via})
	}
	wait.Passes(t, func(c *assert.CollectT) { require.NoError(c, second(at(leader).SetPriority(t.Context(), "s0", 1))) })
	expect("to 1", "")
	wait.Passes(t, func(c *assert.CollectT) { require.NoError(c, second(at(follower).SetPriority(t.Context(), "s0", 0))) })
	expect("to 0", "s1")

	creds, err := files.Credentials(nil)
	require.NoError(t, err)
	conn, err := network.Dial(follower.Addr(), grpc.WithTransportCredentials(creds), grpc.WithDefaultCallOptions(codec.CallOption()))
	require.NoError(t, err)
	defer conn.Close()
	pd, header := pdpb.NewPDClient(conn), &pdpb.RequestHeader{ClusterId: leader.ClusterID()}
	forwarded := metadata.AppendToOutgoingContext(t.Context(), "pd-forwarded-host", leader.Addr(), "flotilla-caller", invented)
	wait.Passes(t, func(c *assert.CollectT) {
		id, err := pd.AllocID(forwarded, &pdpb.AllocIDRequest{Header: header})
		require.NoError(c, err)
		store := &metapb.Store{Id: id.Id, Address: fmt.Sprint(inventedStore, id.Id), XXX_unrecognized: rawStore()}
		require.NoError(c, second(pd.PutStore(forwarded, &pdpb.PutStoreRequest{Header: header, Store: store})))
	})
	expect("registered at", "s1")

	remove := func() error { return second(at(leader).RemoveMember(t.Context(), "s0")) } // it asks its successor
	wait.Passes(t, func(c *assert.CollectT) {
		if remove() != nil {
			members, _, err := at(follower).Members(t.Context())
			require.NoError(c, err)
			require.Len(c, members.Members, 1)
		}
	})
	expect("member s0 is removed", "s0")
	page, _, err := at(follower).Events(t.Context(), admin.EventQuery{Kinds: []string{"member"}})
	require.NoError(t, err)
	var all []string
	for _, e := range page.Events {
		all = append(all, e.Text)
	}
	require.Subset(t, all, []string{"member s0 leads", "member s1 is added with the peer URL " + cs[1].PeerURLs, "member s1 leads"})
}
