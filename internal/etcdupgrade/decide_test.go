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
	require.EqualValues(t, 1, automaticFormat(list, "b"), "an earlier release has created the cluster")

	list.InitialEtcdFormat = Format
	require.EqualValues(t, 1, automaticFormat(list, "a"))
	require.EqualValues(t, Format, automaticFormat(list, "b"))

	list.Gateways = append(list.Gateways, admin.Gateway{Address: "last:1", Etcd: map[string]string{"b": "last:2"}, EtcdFormat: 2})
	require.Equal(t, []string{"last:1"}, OldGateways(list, "b"))
	require.EqualValues(t, 2, automaticFormat(list, "b"))

	list.InitialEtcdFormat = 2
	require.EqualValues(t, 2, automaticFormat(list, "c"), "0.5.0 has created the cluster")
}
