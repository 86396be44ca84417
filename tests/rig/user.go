package rig

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

// User connects to a cluster with one certificate, or in plaintext. Each call returns a new client.
type User struct {
	t         testing.TB
	endpoints []string
	files     security.TLS
}

// Plaintext returns a user of any cluster without TLS, given the addresses of its schedulers.
func Plaintext(t testing.TB, endpoints ...string) User {
	return User{t: t, endpoints: endpoints}
}

// As returns the holder of the named certificate.
func (c *Cluster) As(name string) User {
	return User{t: c.t, endpoints: c.Endpoints(), files: c.Certs.Config(name)}
}

// Dial returns a gRPC connection to a server.
func (u User) Dial(addr string, options ...grpc.DialOption) *grpc.ClientConn {
	u.t.Helper()
	creds, err := u.files.Credentials(nil)
	require.NoError(u.t, err)

	conn, err := network.Dial(addr, append(options, grpc.WithTransportCredentials(creds))...)
	require.NoError(u.t, err)
	u.t.Cleanup(func() { _ = conn.Close() }) // the test may have closed it
	return conn
}

// HTTP returns a client for any HTTP port.
func (u User) HTTP() *http.Client {
	u.t.Helper()
	web, err := u.files.HTTPClient(nil)
	require.NoError(u.t, err)
	u.t.Cleanup(web.CloseIdleConnections)
	return web
}

// Admin returns a client of the first scheduler's HTTP API.
func (u User) Admin() *admin.Client {
	u.t.Helper()
	return admin.NewClient(url(u.files, u.endpoints[0]), u.HTTP().Do)
}

// Scheduler returns a client of the schedulers' gRPC API.
func (u User) Scheduler() *scheduler.Client {
	u.t.Helper()
	s, err := scheduler.New(Context(u.t), u.endpoints, scheduler.Options{TLS: &u.files})
	require.NoError(u.t, err)
	u.t.Cleanup(s.Close)
	return s
}

// KV returns a client for keys and values.
func (u User) KV(o client.Options) *client.Client {
	u.t.Helper()
	kv, err := client.Dial(Context(u.t), u.endpoints, &u.files, o)
	require.NoError(u.t, err)
	u.t.Cleanup(kv.Close)
	return kv
}
