package serve

import (
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/kv/node"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

func TestExitCodesOfTemporaryErrors(t *testing.T) {
	full := &os.PathError{Op: "sync", Err: syscall.ENOSPC}
	host := &otherHost{&config.Error{Key: "only-on-host"}}
	handshake := &scheduler.Unavailable{Cause: &security.HandshakeError{Ours: true}}

	for name, c := range map[string]struct {
		err            error
		alone, systemd int
	}{
		"other host":           {command.BadConfig(config.Errors{host}), 5, 5},
		"other host and typo":  {command.BadConfig(config.Errors{host, &config.Error{Key: "nmae"}}), 2, 2},
		"unresolved name":      {&net.OpError{Op: "listen", Err: &net.DNSError{}}, 5, 5},
		"forbidden port":       {&net.OpError{Op: "listen", Err: syscall.EACCES}, 1, 1},
		"locked directory":     {&datadir.Locked{}, 4, 5},
		"full at the start":    {&startFailure{full}, 1, 5},
		"full while running":   {full, 1, 1},
		"broken disk":          {&startFailure{syscall.EIO}, 1, 1},
		"outdated DNS record":  {&node.AddressTaken{Ours: 1}, 4, 5},
		"lost directory":       {&startFailure{&node.AddressTaken{}}, 4, 4},
		"copied directory":     {&startFailure{&node.RunsAlready{}}, 4, 4},
		"removed":              {&startFailure{&node.Removed{}}, 4, 4},
		"rejected":             {&startFailure{&scheduler.Refused{}}, 1, 5},
		"rejected certificate": {&startFailure{handshake}, 8, 5},
		"stopped":              {command.EndedBy(syscall.SIGTERM), 143, 143},
	} {
		server := &cobra.Command{RunE: func(*cobra.Command, []string) error { return c.err }}
		new(roleFlags).restartAfterTemporaryErrors(server)

		t.Setenv("NOTIFY_SOCKET", "")
		assert.Equal(t, c.alone, command.ExitCode(server.RunE(server, nil)), name)
		t.Setenv("NOTIFY_SOCKET", "unused")
		assert.Equal(t, c.systemd, command.ExitCode(server.RunE(server, nil)), name)
	}
}
