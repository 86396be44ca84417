package upgrade_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

// The third release has no part of the check, and its users need it for their upgrade.
func TestCanStopDuringAnUpgradeFromTheThirdRelease(t *testing.T) {
	t.Parallel()
	c, _, _ := startWith(t, shape{members: 3, tls: true}.options(t, third.binary(t)))
	all := []string{"--scheduler", strings.Join(c.Endpoints(), ",")}
	canStop := func(code int, role *process.Role, flags ...string) string {
		t.Helper()
		args := []string{"member", "can-stop", role.Name}
		if slices.Contains(c.Stores, role) {
			args = []string{"store", "can-stop", role.Address}
		}
		command := exec.CommandContext(within(t, time.Minute), current(t), slices.Concat(args, flags, c.Flags(), all)...)
		out, _ := command.CombinedOutput() // the exit code is checked
		require.Equal(t, code, command.ProcessState.ExitCode(), "%v: %s", args, out)
		return string(out)
	}

	// upgrade replaces a process. Another one of its kind cannot stop meanwhile.
	upgrade := func(role, other *process.Role, binary string) (printed string) {
		t.Helper()
		printed = canStop(0, role, "--wait")
		require.NoError(t, role.Stop(30*time.Second))
		canStop(4, other)
		run(t, c, role, binary)
		return printed
	}

	require.Contains(t, upgrade(c.Stores[0], c.Stores[1], third.binary(t)), "older release")
	for i, m := range c.Members {
		upgrade(m.Role, c.Members[(i+1)%3].Role, current(t))
	}
	require.Contains(t, upgrade(c.Stores[1], c.Stores[0], current(t)), "older release")
	require.NotContains(t, canStop(0, c.Stores[2], "--wait"), "older release")
}
