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

// The manual has users run this checkout's command against servers that are not yet upgraded.
func TestCanStopDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	c, _, _ := startWith(t, shape{members: 3, tls: true}.options(t, released(t)))
	all := []string{"--scheduler", strings.Join(c.Endpoints(), ",")}
	canStop := func(code int, role *process.Role, flags ...string) {
		t.Helper()
		args := []string{"member", "can-stop", role.Name}
		if slices.Contains(c.Stores, role) {
			args = []string{"store", "can-stop", role.Address}
		}
		command := exec.CommandContext(within(t, time.Minute), current(t), slices.Concat(args, flags, c.Flags(), all)...)
		out, _ := command.CombinedOutput() // the exit code is checked
		require.Equal(t, code, command.ProcessState.ExitCode(), "%v: %s", args, out)
	}

	// upgrade replaces a process. Another one of its kind cannot stop meanwhile.
	upgrade := func(role, other *process.Role, binary string) {
		t.Helper()
		canStop(0, role, "--wait")
		require.NoError(t, role.Stop(30*time.Second))
		canStop(4, other)
		run(t, c, role, binary)
	}

	upgrade(c.Stores[0], c.Stores[1], released(t))
	for i, m := range c.Members {
		upgrade(m.Role, c.Members[(i+1)%3].Role, current(t))
	}
	upgrade(c.Stores[1], c.Stores[0], current(t))
	canStop(0, c.Stores[2], "--wait")
}
