package upgrade_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// A store that was down when the level rose still has a directory that the release opens. That
// release must get no new entry, even if no scheduler is there to reject it.
func TestReleaseGetsNothingInAStoreThatWasDown(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	p := startStandbyPair(t)
	c, dir := p.standby, p.dir
	p.replace(current(t), c.Roles()...)
	late, others := c.Stores[2], c.Stores[:2]
	require.NoError(t, late.Stop(30*time.Second))

	p.promote(current(t)) // its number raises the level
	for _, store := range others {
		wait.Until(t, "the store has the next level", func() bool { return hasFormat(identity(t, dir, store.Name, "STORE"), currentFormat) })
	}
	p.requireServes("first")

	require.NoError(t, c.Scheduler.Stop(30*time.Second))
	streams := func() float64 {
		return counter(others[0], "flotilla_transport_connects_total") + counter(others[1], "flotilla_transport_connects_total")
	}
	before := streams()
	run(t, c, late, released(t))
	// Each of the two opens one stream to the late store, and another only if that stream has ended.
	wait.Until(t, "the late store ends streams", func() bool { return streams() > before+2 })
	require.Zero(t, counter(late, "flotilla_transport_received_messages_total"))
	require.NoError(t, late.Stop(30*time.Second))
	require.True(t, hasFormat(identity(t, dir, late.Name, "STORE"), releasedFormat))

	require.NoError(t, c.Scheduler.Restart())
	require.NoError(t, c.Scheduler.WaitReady(within(t, time.Minute)))
	run(t, c, late, released(t))
	ends(t, late.Process, "start it with the release of the other stores")

	run(t, c, late, current(t))
	require.NoError(t, late.WaitReady(within(t, time.Minute)))
	require.NoError(t, c.WaitCaughtUp(within(t, time.Minute)))
	awaitFormat(t, c, dir, currentFormat)
	p.requireServes("first")
}

func requireValue(t *testing.T, kv *client.Client, key, want string) {
	t.Helper()
	value, _, err := kv.Get(within(t, time.Minute), []byte(key))
	require.NoError(t, err)
	require.Equal(t, want, string(value), key)
}

// counter returns a metric of a role, or -1 if the role does not show it.
func counter(role *process.Role, name string) float64 {
	value, err := role.Metric(context.Background(), name)
	if err != nil {
		return -1
	}
	return value
}

// awaitLog waits until the log of one of the roles has a text.
func awaitLog(t *testing.T, roles []*process.Role, text string) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("a log has %q", text), func() bool {
		for _, role := range roles {
			if strings.Contains(string(role.Tail(1<<20)), text) {
				return true
			}
		}
		return false
	})
}
