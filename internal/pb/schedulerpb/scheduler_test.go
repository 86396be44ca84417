package schedulerpb

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protodesc"

	"github.com/flotillakv/flotilla/proto/kind"
)

func TestNamesOfMethodsArePinned(t *testing.T) {
	require.Equal(t, kind.DecideKind, Scheduler_DecideKind_FullMethodName)
	require.Equal(t, kind.RaiseLevel, Scheduler_RaiseLevel_FullMethodName)
	require.Equal(t, kind.EnableFeeds, Scheduler_EnableFeeds_FullMethodName)
	require.Equal(t, "/flotilla.Scheduler/ReportBackup", Scheduler_ReportBackup_FullMethodName)
	require.Equal(t, "/flotilla.Scheduler/SyncCatalog", Scheduler_SyncCatalog_FullMethodName)
	require.Equal(t, "/flotilla.Scheduler/GetCatalog", Scheduler_GetCatalog_FullMethodName)
	require.Equal(t, "/flotilla.Scheduler/EnsureDefaultKeyspace", Scheduler_EnsureDefaultKeyspace_FullMethodName)
}

// kvproto's messages come from an older generator, and reflection resolves them only on request.
func TestReflectionCanDescribeTheService(t *testing.T) {
	file := protodesc.ToFileDescriptorProto(File_internal_pb_schedulerpb_scheduler_proto)
	require.Equal(t, ".pdpb.GetClusterConfigRequest", file.Service[0].Method[0].GetInputType())
}
