package etcdupgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestOnlyRunningOldGatewaysOfTheKeyspacePreventAnUpgrade(t *testing.T) {
	list := &admin.Gateways{Gateways: []admin.Gateway{
		{Address: "new:1", Etcd: map[string]string{"a": "new:2", "b": "new:3"}, EtcdFormat: Format},
		{Address: "old:1", Etcd: map[string]string{"a": "old:2"}},
		{Address: "retired:1", Etcd: map[string]string{"b": "retired:2"}, Silent: true},
	}}
	require.Equal(t, []string{"old:1"}, OldGateways(list, "a"))
	require.Empty(t, OldGateways(list, "b"))
	require.False(t, IsAutomatic(list, "b"), "an earlier release has created the cluster")

	list.InitialEtcdFormat = Format
	require.False(t, IsAutomatic(list, "a"))
	require.True(t, IsAutomatic(list, "b"))
}
