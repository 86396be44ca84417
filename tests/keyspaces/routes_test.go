package keyspaces

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/keyspacepb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestRoutesOverHTTP(t *testing.T) {
	t.Parallel()
	c, web := testcluster.Start(t, testcluster.Stores(1)), network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	paths := strings.NewReplacer("PD", "/pd/api/v2/keyspaces", "OWN", "/pd/api/v1/flotilla/keyspaces")
	for _, step := range []struct {
		request, body string
		status        int
		want          string // matches the response without its white space
	}{
		{"GET PD/DEFAULT", "", 200, `^{"id":0,"name":"DEFAULT","state":"ENABLED"}$`},
		{"POST PD", `{"name": "a", "config": {"gc_management_type": "keyspace_level"}}`, 400, "gc_management_type"},
		{"POST PD", `{"name": "<a>"}`, 400, "name"},
		{"POST PD", `{"name": `, 400, "JSON"},
		{"GET OWN", "", 200, `^{"revision":0,"kind":"undecided","reserved":false,"keyspaces":\[\]}$`},

		{"POST OWN", `{"name": "volume", "prefix": "76fd"}`, 200, `"id":1,"name":"volume","prefix":"76fd","state":"ENABLED"`},
		{"GET PD/DEFAULT", "", 404, "flotillakeyspacecreate"},
		{"GET PD/volume", "", 404, "prefixkeyspace"},
		{"POST PD", `{"name": "id", "config": {"a": "1"}}`, 200, `^{"id":2,"name":"id","state":"ENABLED","created_at":\d+,"state_changed_at":\d+,"config":{"a":"1"}}$`},
		{"POST PD", `{"name": "id"}`, 409, "exists"},
		{"GET PD/id", "", 200, `"id":2`},
		{"GET PD/id/2", "", 200, `"name":"id"`},
		{"GET PD/id/4294967298", "", 400, "number"},
		{"GET PD?limit=1", "", 200, `"DEFAULT"[^{]*"next_page_token":"2"`},
		{"GET PD?limit=1&page_token=2", "", 200, `^{"keyspaces":\[{"id":2,.*"next_page_token":""`},
		{"GET PD?limit=-1", "", 400, "limit"},

		{"PATCH PD/id/config", `{"config": {"a": null, "b": ""}}`, 200, `"config":{"b":""}`},
		{"PATCH PD/id/config", `{"config": {"gc_management_type": "keyspace_level"}}`, 400, "gc_management_type"},
		{"PATCH PD/id/config", `{"config": {"b": "2"}, "preconditions": {"b": "1"}}`, 400, "preconditions"},
		{"POST OWN/id/quota", `{}`, 400, "bytesorrequests"},
		{"POST OWN/id/deletions", `{}`, 400, "needsdivide"},
		{"POST OWN/id/deletions", `{"divide": true}`, 400, "onlyanetcdkeyspace"},
		{"POST OWN/id/prepare-upgrade", "", 400, "noformattoupgrade"},
		{"POST OWN/id/drop", `{"now": true, "id": 1}`, 409, "nothingwasdropped"},
		{"POST PD/DEFAULT/state", "", 405, "usePUT"},
		{"PUT PD/id/state", `{"state": "creating"}`, 400, "ENABLED"},
		{"PUT PD/id/state", `{"state": "archived"}`, 409, "error"},
		{"PUT PD/id/state", `{"state": "disabled"}`, 200, `"state":"DISABLED"`},

		{"POST OWN", `{"name": "orders"}`, 200, `"state":"ENABLED","kind":"transactional"`},
		{"POST OWN", `{"name": "cache", "kind": "raw"}`, 200, `"state":"ENABLED","kind":"raw"`},
		{"POST OWN", `{"name": "mixed", "kind": "both"}`, 200, `"state":"ENABLED","created_at"`},
		{"POST OWN", `{"name": "other", "kind": "either"}`, 400, "transactional,raworboth"},
		{"POST OWN", `{"name": "other", "kind": "both", "prefix": "6f"}`, 400, "kindofitscluster"},
		{"GET OWN/id", "", 200, `"state":"DISABLED","created_at"`}, // PD's route gives both kinds
		{"GET OWN/DEFAULT", "", 200, `"state":"ENABLED","created_at"`},
	} {
		method, path, _ := strings.Cut(step.request, " ")
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+c.Endpoint()+paths.Replace(path), strings.NewReader(step.body))
		require.NoError(t, err)
		resp, err := web.Do(req)
		require.NoError(t, err)
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		assert.Equal(t, step.status, resp.StatusCode, "%s: %s", step.request, body)
		assert.Regexp(t, step.want, strings.Join(strings.Fields(string(body)), ""), step.request)
	}

	c.Kill(1)
	k, _, err := keyspaceadmin.New(admin.NewClient("http://"+c.Endpoint(), web.Do)).Disable(t.Context(), "volume")
	require.NoError(t, err)
	require.Len(t, k.Unconfirmed, 1)
}

func TestRoutesOverGRPC(t *testing.T) {
	t.Parallel()
	ctx, c, web := t.Context(), testcluster.Start(t, testcluster.Stores(1)), network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	conn, err := network.Dial(c.Endpoint(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(codec.CallOption()))
	require.NoError(t, err)
	defer conn.Close()
	members, err := pdpb.NewPDClient(conn).GetMembers(ctx, new(pdpb.GetMembersRequest))
	require.NoError(t, err)
	pd, header := keyspacepb.NewKeyspaceClient(conn), &pdpb.RequestHeader{ClusterId: members.Header.ClusterId}
	load := func(name string) *keyspacepb.LoadKeyspaceResponse {
		resp, err := pd.LoadKeyspace(ctx, &keyspacepb.LoadKeyspaceRequest{Header: header, Name: name})
		require.NoError(t, err)
		require.Equal(t, header.ClusterId, resp.Header.GetClusterId())
		return resp
	}
	require.Equal(t, &keyspacepb.KeyspaceMeta{Name: "DEFAULT"}, load("DEFAULT").Keyspace)
	require.Equal(t, pdpb.ErrorType_ENTRY_NOT_FOUND, load("orders").Header.Error.GetType())

	// Clients that start while the first write creates DEFAULT find it too.
	store, err := scheduler.New(ctx, []string{c.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	defer store.Close()
	created := make(chan error, 1)
	go func() { created <- store.EnsureDefaultKeyspace(ctx) }()
	for len(created) == 0 {
		require.Nil(t, load("DEFAULT").Header.Error)
	}
	require.NoError(t, <-created)

	api := admin.NewClient("http://"+c.Endpoint(), web.Do)
	k, _, err := keyspaceadmin.New(api).Create(ctx, keyspaceadmin.CreateRequest{Name: "orders", Kind: "both"})
	require.NoError(t, err)
	require.Equal(t, k.ID, load("orders").Keyspace.GetId())
	for _, step := range []struct {
		state keyspacepb.KeyspaceState
		want  pdpb.ErrorType
	}{{9, pdpb.ErrorType_INVALID_VALUE}, {keyspacepb.KeyspaceState_TOMBSTONE, pdpb.ErrorType_UNKNOWN}, {keyspacepb.KeyspaceState_DISABLED, pdpb.ErrorType_OK}} {
		resp, err := pd.UpdateKeyspaceState(ctx, &keyspacepb.UpdateKeyspaceStateRequest{Header: header, Id: k.ID, State: step.state})
		require.NoError(t, err)
		require.Equal(t, step.want, resp.Header.Error.GetType(), resp)
	}
	all, err := pd.GetAllKeyspaces(ctx, &keyspacepb.GetAllKeyspacesRequest{Header: header, StartId: k.ID})
	require.NoError(t, err)
	require.Len(t, all.Keyspaces, 1)
	require.Equal(t, keyspacepb.KeyspaceState_DISABLED, all.Keyspaces[0].State)

	log, _, err := api.Events(ctx, admin.EventQuery{Kinds: []string{"keyspace"}})
	require.NoError(t, err)
	var callers []admin.Caller
	for _, e := range log.Events {
		callers = append(callers, e.Caller)
	}
	require.Contains(t, callers, admin.Caller{Cause: "request", Request: "UpdateKeyspaceState", Address: "127.0.0.1"})
}
