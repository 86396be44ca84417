package cli

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/dnstest"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
)

// inOwnNetwork runs a test in a new process, which has its own mounts and only a loopback interface.
func inOwnNetwork(t *testing.T, test func(rehearsal)) {
	const inside = "TEST_IN_OWN_NETWORK"
	if os.Getenv(inside) != "" {
		r := rehearsal{t, t.TempDir()}
		r.run("ip link set lo up", 0, "")
		test(r)
		return
	}

	testlength.SkipIfShort(t)
	t.Parallel()
	if out, err := exec.Command("unshare", "-rnm", "ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Skipf("this machine cannot create a network namespace: %v: %s", err, out)
	}

	self, err := os.Executable()
	require.NoError(t, err)
	c := exec.Command("unshare", "-rnm", self, "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
	c.Env = append(os.Environ(), inside+"=1")
	out, err := c.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// startServer runs flotilla until the test ends.
func (r rehearsal) startServer(args string) {
	c := r.shell("unset FLOTILLA_CLIENT_DIR; exec flotilla " + args)
	c.Stderr = r.t.Output()
	require.NoError(r.t, c.Start())
	r.t.Cleanup(func() {
		require.NoError(r.t, c.Process.Kill())
		_ = c.Wait() // reports the kill
	})
}

func TestClusterWithASilentNameServer(t *testing.T) {
	inOwnNetwork(t, func(r rehearsal) {
		dnstest.Start(t, "127.0.0.51:53", dnstest.Behavior{Silent: true})
		dnstest.Start(t, "127.0.0.52:53", dnstest.Behavior{Hosts: map[string]string{"h1.test.": "127.0.0.1", "h2.test.": "127.0.0.2"}})

		// The names are in the second search domain, and Go's resolver would wait longer than the test.
		conf := filepath.Join(r.dir, "resolv.conf")
		const text = "nameserver 127.0.0.51\nnameserver 127.0.0.52\nsearch other.test test\noptions timeout:600\n"
		require.NoError(t, os.WriteFile(conf, []byte(text), 0o600))
		require.NoError(t, syscall.Mount(conf, "/etc/resolv.conf", "", syscall.MS_BIND, ""))
		net.DefaultResolver.PreferGo = true // as in a build without cgo
		t.Setenv("GODEBUG", "netdns=go")

		for i, flags := range []string{"--set replication.max-replicas=2", "--join http://h1:2379"} {
			r.startServer(fmt.Sprintf("scheduler --name h%d --data-dir scheduler%[1]d --status-addr 127.0.0.%[1]d:2381 "+
				"--client-urls http://127.0.0.%[1]d:2379 --advertise-client-urls http://h%[1]d:2379 "+
				"--peer-urls http://127.0.0.%[1]d:2380 --advertise-peer-urls http://h%[1]d:2380 "+
				"--set insecure=true %s", i+1, flags))
			r.startServer(fmt.Sprintf("store --data-dir store%d --scheduler h1:2379 --status-addr 127.0.0.%[1]d:20180 "+
				"--addr 127.0.0.%[1]d:20160 --advertise-addr h%[1]d:20160 --set server.insecure=true", i+1))
		}
		r.until("unset FLOTILLA_CLIENT_DIR; flotilla kv put k v --scheduler h2:2379 && echo succeeded", "succeeded")

		// This process has Go's default resolver, like any program that uses the packages.
		ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
		defer cancel()
		c, err := client.Dial(ctx, []string{"h2:2379"}, nil, client.Options{})
		require.NoError(t, err)
		c.Close()

		web := network.HTTPClient(nil)
		web.Timeout = wait.Deadline
		response, err := web.Get("http://h2:2381/livez")
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
	})
}

func TestAddressComesLate(t *testing.T) {
	inOwnNetwork(t, func(r rehearsal) {
		r.run("ip addr del 127.0.0.1/8 dev lo; ip addr add 127.0.0.1/32 dev lo", 0, "")
		r.run("flotilla init prod --hosts 127.0.0.1,127.0.0.2,127.0.0.3 --separate-roles", 0, "")
		r.run("flotilla init single --hosts 127.0.0.1,127.0.0.2,127.0.0.3 && cp single/127.0.0.2/server.toml .", 0, "")
		r.run("flotilla server --config server.toml", 5, "is for the host 127.0.0.2")

		for _, role := range []string{"scheduler", "store", "gateway"} {
			start := fmt.Sprintf("flotilla %s --config prod/127.0.0.2/%[1]s.toml", role)
			r.run(start, 5, "is for the host 127.0.0.2")
			r.run(start+" --check-config", 2, "is for the host 127.0.0.2")
		}
		r.run("flotilla scheduler --config prod/127.0.0.2/scheduler.toml --set only-on-host=", 5, "cannot assign")
		r.run("flotilla store --config prod/127.0.0.2/store.toml --set server.only-on-host=", 5, "cannot assign")

		r.run("ip addr add 127.0.0.2/32 dev lo", 0, "")
		r.startServer("store --config prod/127.0.0.2/store.toml --log-file store.log")
		r.until("cat store.log", "store starts")
	})
}

func TestSystemdRestartsAfterTemporaryErrors(t *testing.T) {
	testlength.SkipIfShort(t)
	r := rehearsal{t, t.TempDir()}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()

	const store = "flotilla store --data-dir store --addr "
	const files = " --set security.ca-path=late/ca --set security.cert-path=late/cert --set security.key-path=late/key"
	addr := taken.Addr().String()
	for start, usual := range map[string]int{
		store + addr:                              1,
		store + addr + " --log-file late/log":     2,
		"flotilla gateway --addr " + addr + files: 2,
		"flotilla scheduler --data-dir scheduler --client-urls http://" + addr: 1,
	} {
		r.run("NOTIFY_SOCKET= "+start, usual, "in use|late")
		r.run("NOTIFY_SOCKET=$PWD/notify "+start, 5, "in use|late")
	}
}
