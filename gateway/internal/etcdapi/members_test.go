package etcdapi

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestClientURLsDependOnWhatWasDialed(t *testing.T) {
	const own = "http://a.test:1 http://b.test:1"
	m := offlineEndpoint(t, keyspace.Keyspace{}).members
	m.learn([]admin.Gateway{{Etcd: map[string]string{"k": "b.test:1"}}}, time.Now())

	for name, c := range map[string]struct{ headers, want string }{
		"a gateway":                  {":authority B.test:1", own},
		"a balancer of connections":  {":authority lb.test:2", "http://lb.test:2 http://lb.test:2"},
		"IPv6":                       {":authority [fd00::1]:2", "http://[fd00::1]:2 http://[fd00::1]:2"},
		"perhaps an alias":           {":authority alias.test:1", "http://alias.test:1 http://b.test:1"},
		"a tunnel":                   {":authority localhost:1", "http://localhost:1 http://localhost:1"},
		"an upstream of nginx":       {":authority gateways", own},
		"a proxy that ends TLS":      {":authority lb.test:1 x-forwarded-proto https", "https://lb.test:1 https://lb.test:1"},
		"a proxy on a default port":  {":authority lb.test x-forwarded-port 80", "http://lb.test:80 http://lb.test:80"},
		"two proxies":                {":authority a.test:1 x-forwarded-host lb.test:2,inner:3", "http://lb.test:2 http://lb.test:2"},
		"a port that does not exist": {":authority lb.test:65536", own},
		"no address":                 {":authority user@lb.test:2/path", own},
	} {
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(strings.Fields(c.headers)...))
		list, err := m.listFor(dialedBy(ctx))
		require.NoError(t, err, name)

		var urls []string
		for _, member := range list {
			urls = append(urls, member.ClientURLs...)
		}
		assert.Equal(t, c.want, strings.Join(urls, " "), name)
	}
}

func FuzzDialedBy(f *testing.F) {
	f.Add("lb.test:2", "", "https")
	f.Add("[::1]", "443", "ftp")
	f.Add("::", "443", "")
	f.Fuzz(func(t *testing.T, host, port, scheme string) {
		headers := metadata.Pairs(forwardedHost, host, forwardedPort, port, forwardedProto, scheme)
		if d := dialedBy(metadata.NewIncomingContext(t.Context(), headers)); d.port != "" {
			u, err := url.Parse("http://" + d.addr())
			require.NoError(t, err)
			require.Equal(t, d.port, u.Port())
		}
	})
}
