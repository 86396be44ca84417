//go:build unix

package etcd

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// tokenSite is a site with an application that has a token.
type tokenSite struct {
	*site
	holder *process.App
}

func TestProgramsWithTokens(t *testing.T) {
	needPrograms(t, "etcdctl", "nginx", "node", "npm")
	s := startSite(t)
	s.flotilla("access", "token", "enable")
	app, err := s.AddApp(s.ctx, "db", "--etcd", "--token")
	require.NoError(t, err)
	require.NoError(t, s.WaitEtcd(s.ctx, app))

	run := func(name string, test func(tokenSite)) {
		t.Run(name, func(t *testing.T) {
			own := *s
			own.t = t
			test(tokenSite{&own, app})
		})
	}
	run("Patroni behind nginx that passes TLS through", func(s tokenSite) { s.patroni(s.startNginx("stream")) })
	run("Patroni behind nginx that ends TLS", func(s tokenSite) { s.patroni(s.startNginx("https")) })
	run("etcd3 of npm", tokenSite.npmEtcd3)
	run("etcdctl", tokenSite.etcdctl) // it revokes the token
}

// startNginx runs a file of deploy/nginx in front of two gateways, and returns its address. It
// changes only the addresses and the paths.
func (s tokenSite) startNginx(name string) string {
	dir, address := s.t.TempDir(), s.freeAddress()
	shipped, err := os.ReadFile("../../deploy/nginx/" + name + ".conf")
	require.NoError(s.t, err)

	first, second := strings.TrimPrefix(s.holder.Endpoints[0], "https://"), strings.TrimPrefix(s.holder.Endpoints[1], "https://")
	text := strings.NewReplacer(
		"10.0.0.1:8379", first, "10.0.0.2:8379", second, "127.0.0.1:8380", address,
		"10.0.0.6:8379", first, "10.0.0.7:8379", second, "/var/lib/nginx", dir,
		"/var/log/nginx", dir, "/etc/nginx/flotilla", s.Path(s.Hosts[0], "gateway"), // its certificate also names 127.0.0.1
	).Replace(string(shipped))

	config := "daemon off; master_process off; pid nginx.pid; error_log stderr; events {}\n"
	if name == "https" {
		for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
			text += kind + "_temp_path temp;\n"
		}
		config += "http {\naccess_log off;\n" + text + "}\n"
	} else {
		config += "stream {\n" + text + "}\n"
		if build, _ := exec.Command("nginx", "-V").CombinedOutput(); strings.Contains(string(build), "--with-stream=dynamic") {
			config = "load_module /usr/lib/nginx/modules/ngx_stream_module.so;\n" + config
		}
	}
	require.NoError(s.t, os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config), 0o600))

	s.start("nginx-"+name, "nginx", "-p", dir, "-e", "stderr", "-c", "nginx.conf")
	wait.Until(s.t, "nginx listens", func() bool {
		pid, _ := os.ReadFile(filepath.Join(dir, "nginx.pid")) // it is written once the port is open
		return len(pid) > 0
	})
	return address
}

func (s tokenSite) patroni(proxy string) {
	needPatroni(s.t)
	s.t.Setenv("PASSWORD", s.holder.Token)
	members := s.start("patroni", python, "testdata/failover.py", s.holder.Dir, "https://"+proxy, "https://"+proxy, s.holder.Name)
	require.Equal(s.t, "passed", s.line(members))
	require.NotContains(s.t, string(members.Tail(1000)), "watchprefix failed", "Patroni has fallen back to polling")
}

func (s tokenSite) npmEtcd3() {
	dir := s.t.TempDir()
	require.NoError(s.t, os.CopyFS(dir, os.DirFS("testdata/etcd3")))
	out, err := exec.CommandContext(s.ctx, "npm", "ci", "--prefix", dir, "--ignore-scripts", "--no-audit", "--no-fund").CombinedOutput()
	require.NoError(s.t, err, "%s", out)

	// grpc-js sends its host as the server name, and Node.js rejects an IP address there. Only the proxy's
	// address has a name.
	_, port, err := net.SplitHostPort(s.startNginx("stream"))
	require.NoError(s.t, err)

	args := []string{filepath.Join(dir, "password.cjs"), s.holder.Dir, s.holder.Name, "https://localhost:" + port}
	s.t.Setenv("PASSWORD", s.holder.Token)
	require.Equal(s.t, "passed", s.line(s.start("etcd3", "node", args...)))

	s.t.Setenv("PASSWORD", "anything")
	s.t.Setenv("CERTIFICATE", "1")
	require.Equal(s.t, "passed", s.line(s.start("etcd3-certificate", "node", args...)))
}

func (s tokenSite) etcdctl() {
	as := func(endpoint int, password string) etcdctl {
		return etcdctl{site: s.site, endpoint: s.holder.Endpoints[endpoint], login: fmt.Sprint(s.holder.Name, ":", password)}
	}
	first, second := as(0, s.holder.Token), as(1, s.holder.Token)

	require.Equal(s.t, "OK", first.run("put greeting hello"))
	require.Equal(s.t, "hello", second.run("get greeting --print-value-only"))
	_, failure := as(0, "wrong").try("get greeting")
	require.Contains(s.t, failure, "invalid user ID or password")

	watch := second.start("watch", "watch greeting --rev 1")
	require.Equal(s.t, "PUT", s.line(watch))
	s.flotilla("access", "token", "revoke", s.holder.Token)
	wait.Until(s.t, "the watch ends", func() bool { return strings.Contains(string(watch.Tail(10)), "permission denied") })
}
