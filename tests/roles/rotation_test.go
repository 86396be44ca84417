package roles

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"net"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/tests/rig"
)

var swaps = flag.Int("swaps", 4, "how often all certificates are replaced; the third of every ten times with broken ones")

// long reports whether the run may wait for rare requests, and load the machine fully.
func long() bool { return *swaps > 10 }

func TestCertificatesChangeUnderLoad(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	var servers []string
	for i := range size {
		servers = append(servers, rig.SchedulerName(i), rig.StoreName(i))
	}
	l := startLoad(c)
	renew := func() {
		require.NoError(t, c.Certs.Renew(append(servers, "scheduler", "gateway"), rig.CertificateLife))
		l.renewClient()
	}
	shown := c.certificates(servers)
	for swap := range *swaps {
		if swap%10 == 2 { // the last good ones stay in use
			for i, name := range servers {
				c.breakPair(name, swap/10+i)
			}
		} else {
			renew()
			shown = c.certificates(servers)
		}
		c.requireShown(shown)
		l.awaitProgress()
	}

	old := c.tlsOf("scheduler")
	for _, step := range []func(){
		func() { require.NoError(t, c.Certs.Rotate()) }, renew, func() { require.NoError(t, c.Certs.Retire()) },
	} {
		step()
		c.requireShown(c.certificates(servers))
		l.awaitProgress()
	}
	old.RootCAs = c.tlsOf("scheduler").RootCAs // so that it is the server that refuses
	old.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &old.Certificates[0], nil }
	c.eachPort(func(addr, name string) {
		_, err := handshake(addr, old)
		require.ErrorContains(t, err, "unknown certificate authority", "%s at %s", name, addr)
	})

	// The processes that have run since the old authority must make new connections to these two.
	i := slices.IndexFunc(c.Schedulers, func(m *server.Server) bool { return !m.Leading() })
	require.NoError(t, c.Schedulers[i].Close(c.context()))
	c.requireMembersDial(i, old)
	c.StartScheduler(i)
	require.NoError(t, c.Stores[0].Close(c.context()))
	l.awaitProgress()
	c.StartStore(0)
	c.WaitReady()
	require.NoError(t, c.Stores[1].Close(c.context())) // now no write commits without store 0
	l.awaitProgress()
	l.verify()
}

// breakPair damages a certificate's files in one of three ways. Renew still works after it.
func (c *cluster) breakPair(name string, how int) {
	path := c.Certs.Config(name).KeyPath
	other, err := os.ReadFile(c.Certs.Config("admin").KeyPath)
	require.NoError(c.t, err)
	switch how % 3 {
	case 0:
		err = os.WriteFile(path, other, 0o600)
	case 1:
		err = os.Truncate(path, 100)
	case 2:
		err = os.Remove(path)
	}
	require.NoError(c.t, err)
}

func (c *cluster) tlsOf(name string) *tls.Config {
	files := c.Certs.Config(name)
	config, err := files.HTTPClientConfig()
	require.NoError(c.t, err)
	return config
}

// certificates returns what the files hold now.
func (c *cluster) certificates(names []string) map[string]*x509.Certificate {
	all := make(map[string]*x509.Certificate)
	for _, name := range names {
		var err error
		all[name], err = c.Certs.Certificate(name)
		require.NoError(c.t, err)
	}
	return all
}

func (c *cluster) eachPort(do func(addr, name string)) {
	for _, kind := range rig.Ports {
		for i := range size {
			do(c.Addr(kind, i), holder(kind, i))
		}
	}
}

// requireShown makes a new connection to every port, which must accept it and show its certificate.
func (c *cluster) requireShown(certificates map[string]*x509.Certificate) {
	config := c.tlsOf("scheduler")
	c.eachPort(func(addr, name string) {
		shown, err := handshake(addr, config)
		require.NoError(c.t, err, "%s at %s", name, addr)
		require.Equal(c.t, certificates[name].SerialNumber, shown.SerialNumber, "%s at %s", name, addr)
	})
}

// handshake returns a server's certificate. It uses TLS 1.2, in which the server's verdict is a
// part of the handshake.
func handshake(addr string, config *tls.Config) (*x509.Certificate, error) {
	config = config.Clone()
	config.MaxVersion = tls.VersionTLS12
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: wait.Deadline}, "tcp", addr, config)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0], nil
}
