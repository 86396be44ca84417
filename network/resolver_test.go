package network

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/dnstest"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

const testHost = "host.test."

func hostAt(ip string) dnstest.Behavior {
	return dnstest.Behavior{Hosts: map[string]string{testHost: ip}}
}

func startNameServer(t *testing.T, b dnstest.Behavior) *dnstest.Server {
	return dnstest.Start(t, "127.0.0.1:0", b)
}

func nameServersAt(addrs ...string) *nameServers {
	return &nameServers{list: func() []string { return addrs }}
}

// lookUp returns the host's address or the error. Go's resolver reaches only the first server, so it
// cannot move on by itself.
func lookUp(t *testing.T, n *nameServers, protocol string) string {
	r := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return n.dial(ctx, protocol, n.list()[0])
	}}
	ips, err := r.LookupIP(t.Context(), "ip4", testHost)
	if err != nil {
		return err.Error()
	}
	return ips[0].String()
}

func TestWhichNameServerDecides(t *testing.T) {
	silent, slow := dnstest.Behavior{Silent: true}, hostAt("127.0.0.1")
	slow.Delay = askOthersAfter * 3 / 2

	for name, c := range map[string]struct {
		servers []dnstest.Behavior
		want    string
	}{
		"first silent":          {[]dnstest.Behavior{silent, hostAt("127.0.0.2")}, "127.0.0.2"},
		"two silent":            {[]dnstest.Behavior{silent, silent, hostAt("127.0.0.3")}, "127.0.0.3"},
		"second silent":         {[]dnstest.Behavior{slow, silent}, "127.0.0.1"},
		"second broken":         {[]dnstest.Behavior{slow, {Broken: true}}, "127.0.0.1"},
		"second lacks the name": {[]dnstest.Behavior{slow, {}}, "127.0.0.1"},
		"no such name":          {[]dnstest.Behavior{silent, {}}, "no such host"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var addrs []string
			for _, b := range c.servers {
				addrs = append(addrs, startNameServer(t, b).Addr())
			}
			require.Contains(t, lookUp(t, nameServersAt(addrs...), "udp"), c.want)
		})
	}
}

func TestOutageOfANameServer(t *testing.T) {
	first, second := startNameServer(t, dnstest.Behavior{Silent: true}), startNameServer(t, hostAt("127.0.0.2"))
	n := nameServersAt(first.Addr(), second.Addr())
	wait.Until(t, "a lookup that does not wait for the silent server", func() bool {
		began := time.Now()
		return lookUp(t, n, "udp") == "127.0.0.2" && time.Since(began) < askOthersAfter
	})

	second.Set(hostAt("127.0.0.3"))
	require.Equal(t, "127.0.0.3", lookUp(t, n, "udp"), "the name has moved")

	back := hostAt("127.0.0.1")
	back.Delay = 8 * headStart
	first.Set(back)
	wait.Until(t, "the first server to decide again", func() bool { return lookUp(t, n, "udp") == "127.0.0.1" })
}

func TestSilentNameServerOnTCP(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	second, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer second.Close()

	go func() { // an error fails the lookup
		conn, err := second.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		message, _ := readWithLength(conn)
		_, _ = conn.Write(withLength(hostAt("127.0.0.2").Respond(message)))
	}()
	require.Equal(t, "127.0.0.2", lookUp(t, nameServersAt(silent.Addr().String(), second.Addr().String()), "tcp"))
}

func TestParseNameServers(t *testing.T) {
	const text = "#nameserver 127.0.0.9\nnameserver\nnameserver name\nnameserver\t127.0.0.1 # ours\r\n" +
		"nameserver ::1\nsearch test\nnameserver 127.0.0.3\nnameserver 127.0.0.4"
	require.Equal(t, []string{"127.0.0.1:53", "[::1]:53", "127.0.0.3:53"}, parseNameServers(text))
}
