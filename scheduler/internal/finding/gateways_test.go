package finding

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// endGateways adds three silent gateways, of which the last has reported most recently.
func (w *world) endGateways(states ...string) {
	gateways := w.addGateways()
	for i, state := range states {
		gateways[i].State, gateways[i].Silence = state, time.Duration(len(states)-i)*time.Minute
	}
}

func TestAClusterIsUnhealthyWithoutItsGateways(t *testing.T) {
	const down, stopped, unknown = admin.GatewayDown, admin.GatewayStopped, admin.GatewayUnknown
	for _, last := range []string{down, stopped, unknown} {
		w := newWorld(t, 3)
		w.endGateways(down, stopped, last)

		list := w.look(0)
		require.Equal(t, []string{"gateways-down:"}, named(list), last)
		require.False(t, list.Healthy, last)
		require.True(t, list.OnlyGatewaysDown, last)
		require.Contains(t, list.Summary, "gateway", last)

		w.state.EtcdKeyspaces = []EtcdKeyspace{{Name: "kube", Stopped: true}}
		require.False(t, w.look(0).OnlyGatewaysDown, last)
	}
}

func TestAGatewayThatWasScaledAwayIsNotMissing(t *testing.T) {
	w := newWorld(t, 3)
	w.endGateways(admin.GatewayDown, admin.GatewayStopped)
	w.state.Gateways[0].BesideStore, w.state.Gateways[1].BesideStore = false, false

	list := w.look(0)
	require.Equal(t, []string{"gateway-down:10.0.0.1:8379"}, named(list))
	require.True(t, list.Healthy)
}

func TestALostHostIsOneProblem(t *testing.T) {
	w := newWorld(t, 3)
	w.loseHost()

	list := w.wait(time.Minute)
	require.Equal(t, []string{
		"host-down:10.0.0.3", "store-down:3", "scheduler-down:c", "gateway-down:10.0.0.3:8379", "regions-short-of-replicas:",
	}, named(list))
	require.Zero(t, list.Findings[0].PartOf)
	for _, f := range list.Findings[1:] {
		require.Equal(t, list.Findings[0].Subject, f.PartOf, f.Code)
	}

	w.state.Gateways[2].State, w.state.Gateways[2].Silence = admin.GatewayUp, time.Second
	for _, f := range w.look(time.Second).Findings {
		require.NotEqual(t, hostDown.Code, f.Code, "a server of the host runs")
		require.Zero(t, f.PartOf)
	}
}
