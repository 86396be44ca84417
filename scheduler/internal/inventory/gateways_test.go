package inventory

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// run lets some time pass, at whose beginning and end the gateways report.
func (w *world) run(d time.Duration, names ...string) {
	for _, pause := range []time.Duration{d, 0} {
		for _, name := range names {
			w.NoteGateway(name, GatewayReport{Addr: name, AnnouncesStop: true})
		}
		w.clock.Advance(pause)
	}
	w.pass(0)
}

func (w *world) requireGateways(want ...string) {
	w.t.Helper()
	var states []string
	for _, g := range w.Gateways() {
		states = append(states, g.Name+" "+g.State)
	}
	require.Equal(w.t, want, states)
}

func TestANewLeaderKnowsHowGatewaysHaveEnded(t *testing.T) {
	w := newWorld(t)
	w.run(0, "a:1", "b:1", "c:1")
	w.NoteGateway("old:1", GatewayReport{Addr: "old:1"})
	w.NoteGateway("b:1", GatewayReport{Addr: "b:1", AnnouncesStop: true, Stopping: true})
	w.run(0, "b:1") // a report that was overtaken
	w.run(time.Minute, "c:1")
	w.requireGateways("a:1 down", "b:1 stopped", "c:1 up", "old:1 stopped")

	w.newTerm(0)
	w.requireGateways("a:1 down", "b:1 stopped", "c:1 unknown", "old:1 unknown")
	require.Equal(t, time.Minute, w.Gateways()[0].Silence)

	w.run(startAllowance + time.Second)
	w.requireGateways("a:1 down", "b:1 stopped", "c:1 down", "old:1 stopped")

	w.run(forgottenAfter)
	w.ForgetGateway("c:1")
	w.requireGateways("a:1 down")

	w.run(0, "b:1")
	w.requireGateways("b:1 up")
}

func TestANewGatewayReplacesOneThatIsGone(t *testing.T) {
	w := newWorld(t)
	w.stores = []*cluster.Store{{Meta: &metapb.Store{Id: 1, Address: "host:20160"}}}
	w.run(5*time.Second, "host:1", "pod-a:1")
	w.run(5*time.Second, "host:1", "pod-a:1", "pod-b:1", "pod-c:1")
	w.run(time.Hour, "pod-c:1")
	w.requireGateways("host:1 down", "pod-a:1 down", "pod-b:1 down", "pod-c:1 up")

	w.run(time.Minute, "pod-c:1", "pod-d:1")
	w.requireGateways("host:1 down", "pod-b:1 down", "pod-c:1 up", "pod-d:1 up")

	// The replacement of pod-c starts before that ends.
	w.run(time.Minute, "pod-c:1", "pod-d:1", "pod-e:1", "pod-f:1")
	w.run(time.Minute, "pod-d:1", "pod-e:1", "pod-f:1")
	w.requireGateways("host:1 down", "pod-d:1 up", "pod-e:1 up", "pod-f:1 up")

	w.run(time.Minute, "host:2", "pod-d:1", "pod-e:1", "pod-f:1")
	w.requireGateways("host:2 up", "pod-d:1 up", "pod-e:1 up", "pod-f:1 up")
}
