package server_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/guard"
)

// The calls that every client certificate may make. Of those that change something each has a
// reason: TiKV's clients or ours make it.
var openToClients = map[string]string{
	"/pdpb.PD/GetClusterInfo": "", "/pdpb.PD/GetMembers": "", "/pdpb.PD/Tso": "", "/pdpb.PD/IsBootstrapped": "",
	"/keyspacepb.Keyspace/LoadKeyspace": "", "/keyspacepb.Keyspace/GetAllKeyspaces": "",
	"/pdpb.PD/GetStore": "", "/pdpb.PD/GetAllStores": "", "/pdpb.PD/GetClusterConfig": "", "/pdpb.PD/GetMinTS": "",
	"/pdpb.PD/GetRegion": "", "/pdpb.PD/GetPrevRegion": "", "/pdpb.PD/GetRegionByID": "", "/pdpb.PD/QueryRegion": "",
	"/pdpb.PD/ScanRegions": "", "/pdpb.PD/BatchScanRegions": "", "/pdpb.PD/GetGCSafePoint": "", "/pdpb.PD/GetOperator": "",
	"/meta_storagepb.MetaStorage/Get": "", "/etcdserverpb.KV/Range": "", "/etcdserverpb.Cluster/MemberList": "",
	"/pdpb.PD/GetGCState": "", "/pdpb.PD/GetAllKeyspacesGCStates": "", "/flotilla.topology.Topology/Watch": "", "/flotilla.Scheduler/GetCatalog": "",

	"/pdpb.PD/UpdateGCSafePoint":        "client-go's GC(), and JuiceFS",
	"/pdpb.PD/AdvanceTxnSafePoint":      "the same, in newer versions",
	"/pdpb.PD/GetGCSafePointV2":         "",
	"/pdpb.PD/UpdateGCSafePointV2":      "the same, for a keyspace",
	"/pdpb.PD/AdvanceGCSafePoint":       "the same",
	"/pdpb.PD/UpdateServiceGCSafePoint": "a program that keeps a snapshot readable",
	"/pdpb.PD/UpdateServiceSafePointV2": "the same",
	"/pdpb.PD/SetGCBarrier":             "the same",
	"/pdpb.PD/DeleteGCBarrier":          "the same",
	"/pdpb.PD/SetGlobalGCBarrier":       "the same",
	"/pdpb.PD/DeleteGlobalGCBarrier":    "the same",
	"/pdpb.PD/ScatterRegion":            "client-go, after it has split regions before a bulk load",
	"/pdpb.PD/SplitRegions":             "the same",
	"/pdpb.PD/SplitAndScatterRegions":   "the same",
	"/etcdserverpb.KV/Put":              "client-go's safe point, and nothing else",
	"/flotilla.Scheduler/ReportBackup":  "a backup job; the report is only shown",
	"/flotilla.Scheduler/ReportLinks":   "a gateway; the port rejects other clients",
}

// A method that is new here is open to nobody, or somebody has decided who may call it.
func TestEveryMethodIsClassified(t *testing.T) {
	classified, all := server.Methods()
	for method, access := range classified {
		_, open := openToClients[method]
		require.Equal(t, open, access == guard.Client, "%s is for %s", method, access)
		require.Contains(t, []guard.Access{guard.Client, guard.Peer, guard.Admin}, access, method)
	}
	s := start(t, config(t.TempDir()))
	conn := dial(t, s.Addr(), grpc.WithDefaultCallOptions(codec.CallOption()))
	for method := range all {
		if _, decided := classified[method]; !decided {
			err := conn.Invoke(t.Context(), method, new(pdpb.GetMembersRequest), new(pdpb.GetMembersResponse))
			require.Equal(t, codes.Unimplemented, status.Code(err), "%s answers, and is in no class: %v", method, err)
		}
	}
}
