package gateway

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
)

var nginxProgram = flag.String("nginx", "", "test the files in deploy/nginx with this program")

// streamModule is where Debian has the module. Other builds of nginx include it.
const streamModule = "/usr/lib/nginx/modules/ngx_stream_module.so"

func needNginx(t *testing.T) {
	if *nginxProgram == "" {
		t.Skip("make nginx runs it")
	}
	t.Parallel()
}

// nginx is a running nginx. Of testGateway, it has only the HTTP client.
type nginx struct {
	*testGateway
	addr, dir string
}

// startNginx runs the shipped file for the block "http" or "stream" in front of two gateways. It
// changes only the addresses and the directory of the logs.
func startNginx(t *testing.T, block, first, second string) *nginx {
	n := &nginx{addr: unusedAddr(t), dir: t.TempDir()}
	n.testGateway = &testGateway{t: t, url: "http://" + n.addr, web: network.HTTPClient(nil)}

	shipped, err := os.ReadFile("../../deploy/nginx/" + block + ".conf")
	require.NoError(t, err)
	text := strings.ReplaceAll(string(shipped), "/var/log/nginx", n.dir)
	for example, addr := range map[string]string{"10.0.0.1:8379": first, "10.0.0.2:8379": second, "127.0.0.1:8380": n.addr} {
		require.Contains(t, text, example)
		text = strings.ReplaceAll(text, example, addr)
	}

	head := "daemon off; master_process off; pid nginx.pid; error_log error.log; events {}"
	if block == "http" {
		text += "access_log off;\n"
		for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
			text += kind + "_temp_path temp;\n"
		}
	} else if build, _ := exec.Command(*nginxProgram, "-V").CombinedOutput(); strings.Contains(string(build), "--with-stream=dynamic") {
		head = "load_module " + streamModule + "; " + head
	}
	config := filepath.Join(n.dir, "nginx.conf")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "%s\n%s {\n%s}\n", head, block, text), 0o600))

	args := []string{"-p", n.dir, "-e", "stderr", "-c", config}
	output, err := exec.Command(*nginxProgram, append(args, "-t")...).CombinedOutput()
	require.NoError(t, err, "%s", output)

	cmd := exec.CommandContext(t.Context(), *nginxProgram, args...)
	cmd.Stderr = os.Stderr
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	wait.Until(t, "nginx listens", func() bool {
		pid, _ := os.ReadFile(filepath.Join(n.dir, "nginx.pid")) // it is written once the port is open
		return len(pid) > 0
	})
	return n
}

// refusingAddr returns an address that refuses connections. It is the near end of a connection, so
// no other test is given its port.
func refusingAddr(t *testing.T) string {
	conn, _ := sendText(t, silentScheduler(t), "")
	return conn.LocalAddr().String()
}

func unusedAddr(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return l.Addr().String()
}
