package pd20260805

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/keyspacepb"
	pdhttp "github.com/tikv/pd/client/http"

	"github.com/flotillakv/flotilla/tests/compat/pdsuite"
)

// TestSurfaceOfKeyspaces needs a cluster whose kind of data is undecided.
func TestSurfaceOfKeyspaces(t *testing.T) {
	ctx, address := pdsuite.Context(t), os.Getenv("FLOTILLA_SCHEDULER")
	expect := func(ok bool, what string, got any, err error) {
		t.Helper()
		if err != nil || !ok {
			t.Fatalf("%s: %+v, %v", what, got, err)
		}
	}
	rpc, err := release.Open(ctx, []string{address})
	expect(true, "connect", address, err)
	defer rpc.Close()
	web := pdhttp.NewClientWithServiceDiscovery("keyspaces", rpc.GetServiceDiscovery())
	defer web.Close()

	resp, err := http.Post("http://"+address+"/pd/api/v2/keyspaces", "application/json", strings.NewReader(`{"name": "orders"}`))
	expect(err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK, "create", resp, err)
	k, err := rpc.LoadKeyspace(ctx, "orders")
	expect(k.GetId() == 1 && k.State == keyspacepb.KeyspaceState_ENABLED, "LoadKeyspace", k, err)
	all, err := rpc.GetAllKeyspaces(ctx, 0, 10)
	expect(len(all) == 2 && all[0].Name == "DEFAULT" && all[1].Name == "orders", "GetAllKeyspaces", all, err)
	state, err := rpc.GetGCStatesClient(1).GetGCState(ctx)
	expect(state.GCSafePoint <= state.TxnSafePoint, "GetGCState", state, err)

	k, err = web.UpdateKeyspaceConfig(ctx, "orders", &pdhttp.UpdateKeyspaceConfigParams{Config: map[string]*string{"team": new("shop")}})
	expect(k.GetConfig()["team"] == "shop", "UpdateKeyspaceConfig", k, err)
	err = web.UpdateKeyspaceGCManagementType(ctx, "orders",
		&pdhttp.KeyspaceGCManagementTypeConfig{Config: pdhttp.KeyspaceGCManagementType{GCManagementType: "keyspace_level"}})
	expect(err != nil && strings.Contains(err.Error(), "safe point"), "a safe point of its own", err, nil)

	k, err = rpc.UpdateKeyspaceState(ctx, 1, keyspacepb.KeyspaceState_DISABLED)
	expect(k.GetState() == keyspacepb.KeyspaceState_DISABLED, "UpdateKeyspaceState", k, err)
	k, err = web.GetKeyspaceMetaByName(ctx, "orders")
	expect(k.GetId() == 1 && k.State == keyspacepb.KeyspaceState_DISABLED, "GetKeyspaceMetaByName", k, err)
	k, err = web.GetKeyspaceMetaByID(ctx, 1)
	expect(k.GetName() == "orders" && k.Config["team"] == "shop", "GetKeyspaceMetaByID", k, err)
}
