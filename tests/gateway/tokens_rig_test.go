package gateway

import (
	"context"
	"crypto/tls"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// withEachCredential runs a test in a cluster whose clients have certificates, and in one where they
// have tokens. Administrators and servers have certificates in both.
func withEachCredential(t *testing.T, test func(*testing.T, *securedCluster)) {
	t.Parallel()
	t.Run("certificates", func(t *testing.T) {
		t.Parallel()
		test(t, startSecuredCluster(t))
	})
	t.Run("tokens", func(t *testing.T) {
		t.Parallel()
		test(t, startTokenCluster(t))
	})
}

// startTokenCluster is like startSecuredCluster, and shop, auditor and zoe use tokens.
func startTokenCluster(t *testing.T) *securedCluster {
	c := startSecuredCluster(t)
	_, _, err := c.access.EnableTokens(c.ctx)
	require.NoError(t, err)

	c.tokens = map[string]*accessadmin.NewToken{}
	for name, user := range map[string]string{"shop": "shop", "auditor": "auditor", "zoe": foreignName} {
		c.addToken(t, name, accessadmin.TokenOptions{User: user})
	}
	c.awaitOpen(t, c.gateway)
	return c
}

func (c *securedCluster) hasTokens() bool { return c.tokens != nil }

func (c *securedCluster) addToken(t *testing.T, name string, o accessadmin.TokenOptions) *accessadmin.NewToken {
	token, _, err := c.access.AddToken(c.ctx, o)
	require.NoError(t, err)
	rig.WaitEnforced(t, c.access)
	c.tokens[name] = token
	return token
}

// addClient gives a user a further credential of the cluster's kind.
func (c *securedCluster) addClient(t *testing.T, name, user string) {
	if c.hasTokens() {
		c.addToken(t, name, accessadmin.TokenOptions{User: user})
	} else {
		c.issue(name, "client", user)
	}
}

// bySerial is like BySerial for a credential of either kind.
func (c *securedCluster) bySerial(name string) accessadmin.Request {
	if token := c.tokens[name]; token != nil {
		return accessadmin.Request{Serials: []string{token.Serial}}
	}
	return c.BySerial(name)
}

// revoke revokes one credential in the usual way for its kind.
func (c *securedCluster) revoke(t *testing.T, name string) {
	token := c.tokens[name]
	if token == nil {
		c.change(t, c.access.Revoke, c.BySerial(name))
		return
	}
	_, _, err := c.access.RevokeToken(c.ctx, token.Serial)
	require.NoError(t, err)
	rig.WaitEnforced(t, c.access)
}

// awaitOpen waits until a port admits clients without a certificate, if the cluster has tokens.
func (c *securedCluster) awaitOpen(t *testing.T, addr string) {
	if !c.hasTokens() {
		return
	}
	web := c.bearer(t, "").HTTP()
	wait.NoError(t, "the gateway accepts tokens", func() error {
		resp, err := web.Get("https://" + addr + "/livez")
		if err != nil {
			return err
		}
		return resp.Body.Close()
	})
}

// connector is rig.User or bearer.
type connector interface {
	Dial(addr string, options ...grpc.DialOption) *grpc.ClientConn
	HTTP() *http.Client
}

// holder returns the holder of the named token, or else of the named certificate.
func (c *securedCluster) holder(t *testing.T, name string) connector {
	if token := c.tokens[name]; token != nil {
		return c.bearer(t, token.Secret)
	}
	return c.As(name)
}

// bearer sends a secret with each request, unless that is empty.
type bearer struct {
	t      *testing.T
	tls    *tls.Config
	secret string
}

// bearer returns a client that has no certificate.
func (c *securedCluster) bearer(t *testing.T, secret string) bearer {
	b := c.bearerWith(t, "admin", secret)
	b.tls.Certificates = nil
	return b
}

func (c *securedCluster) bearerWith(t *testing.T, certificate, secret string) bearer {
	files := c.Certs.Config(certificate)
	config, err := files.HTTPClientConfig()
	require.NoError(t, err)
	return bearer{t, config, secret}
}

func (b bearer) Dial(addr string, options ...grpc.DialOption) *grpc.ClientConn {
	options = append(options, grpc.WithTransportCredentials(credentials.NewTLS(b.tls)), grpc.WithPerRPCCredentials(b))
	return dialGateway(b.t, addr, options...)
}

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if b.secret == "" {
		return nil, nil
	}
	return map[string]string{"authorization": "Bearer " + b.secret}, nil
}

func (bearer) RequireTransportSecurity() bool { return true }

func (b bearer) HTTP() *http.Client {
	web := network.HTTPClient(b.tls.Clone())
	b.t.Cleanup(web.CloseIdleConnections)
	return &http.Client{Transport: bearerTransport{web.Transport, b.secret}}
}

type bearerTransport struct {
	http.RoundTripper
	secret string
}

func (t bearerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.secret != "" {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+t.secret)
	}
	return t.RoundTripper.RoundTrip(r)
}
