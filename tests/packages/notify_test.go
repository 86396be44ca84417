//go:build linux

package packages

import (
	"crypto/rand"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

// service is a server that runs with its packaged configuration, and reports to our socket.
type service struct {
	*process.Process
	socket net.PacketConn
}

func startService(t *testing.T, role string, args ...string) service {
	binary, err := os.Executable()
	require.NoError(t, err)
	address := "@flotilla-" + rand.Text()
	socket, err := net.ListenPacket("unixgram", address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	p, err := process.Start(process.Command{
		Name: role, Dir: t.TempDir(), Path: binary, Env: []string{asCommand + "=1", "NOTIFY_SOCKET=" + address},
		Args: append([]string{role, "--config", repository + "/deploy/config/" + role + ".toml"}, args...),
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.Kill() })
	s := service{p, socket}
	s.expect(t, "STATUS=starting")
	return s
}

func (s service) expect(t *testing.T, state string) {
	t.Helper()
	require.NoError(t, s.socket.SetReadDeadline(time.Now().Add(patience)))
	message := make([]byte, 4096)
	n, _, err := s.socket.ReadFrom(message)
	require.NoError(t, err, "%s", s.Tail(10))
	require.True(t, strings.HasPrefix(string(message[:n]), state), "%s sent %q, want %s", s.Name, message[:n], state)
}

// expectNoMore checks that a process that has ended left no further message.
func (s service) expectNoMore(t *testing.T) {
	t.Helper()
	_, err := s.socket.WriteTo([]byte("end"), s.socket.LocalAddr())
	require.NoError(t, err)
	s.expect(t, "end")
}

func TestServersNotifySystemd(t *testing.T) {
	offset, err := process.FreeOffset(1)
	require.NoError(t, err)
	const anyPort = "127.0.0.1:0"
	endpoint := process.Loopback(2379 + offset)
	storeFlags := []string{"--scheduler", endpoint, "--data-dir", t.TempDir(), "--addr", anyPort, "--status-addr", anyPort}

	// A new store is not ready without a scheduler, and its unit accepts the exit code of a stop.
	store := startService(t, "store", storeFlags...)
	require.NoError(t, syscall.Kill(store.PID(), syscall.SIGTERM))
	require.Equal(t, 143, store.ExitCode())
	store.expectNoMore(t)

	// It does not wait for the other stores.
	store = startService(t, "store", storeFlags...)
	gateway := startService(t, "gateway", "--scheduler", endpoint, "--addr", anyPort)
	scheduler := startService(t, "scheduler", "--data-dir", t.TempDir(), "--client-urls", "http://"+endpoint, "--status-addr", anyPort)
	for _, s := range []service{gateway, store, scheduler} {
		s.expect(t, "READY=1")
		require.NoError(t, s.Stop(patience))
		s.expect(t, "STOPPING=1")
		s.expectNoMore(t)
	}
}
