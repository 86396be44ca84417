package server_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// statusFor sends a request with the given names and values of headers, and returns the status.
func statusFor(t require.TestingT, method, url, body string, headers ...string) int {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	require.NoError(t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	req.Host, req.Close = req.Header.Get("Host"), true
	resp, err := network.HTTPClient(nil).Do(req)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	return resp.StatusCode
}

func TestEveryPortRejectsForeignWebPages(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs := three(t)
	rejects := func(url string) {
		t.Helper()
		url += "/pd/api/v1/config"
		require.Equal(t, http.StatusForbidden, statusFor(t, "POST", url, "{}", "Origin", "http://other.example"), url)
		require.Equal(t, http.StatusForbidden, statusFor(t, "GET", url, "", "Host", "other.example", "User-Agent", "Mozilla/5.0"), url)
		require.NotEqual(t, http.StatusForbidden, statusFor(t, "GET", url, "", "Host", "other.example", "User-Agent", "curl/8"), url)
	}
	waiting := start(t, cs[0])
	rejects(cs[0].PeerURLs) // before etcd starts
	for i := range cs {
		cs[i].StatusAddr = "127.0.0.1:0"
	}
	stop(t, waiting)

	servers, _ := startAll(t, cs)
	awaitMembers(t, servers[0], "s0", "s1", "s2")
	for i, s := range servers {
		rejects(cs[i].PeerURLs)
		for _, url := range []string{"http://" + s.Addr(), "http://" + s.StatusAddr()} {
			rejects(url)
			wait.Passes(t, func(c *assert.CollectT) { // the leader is another origin than a follower
				require.Equal(c, http.StatusOK, statusFor(c, "POST", url+"/pd/api/v1/config", `{"replication.max-replicas": 5}`, "Origin", url))
			})
		}
	}
}

func TestANewMemberNeedsAPlainName(t *testing.T) {
	t.Parallel()
	c := config(t.TempDir())
	for _, name := range []string{"pd-0.pd.svc", "10.0.0.2", "fe80::1", "zürich_1"} {
		c.Name = name
		require.NoError(t, c.Validate())
	}
	for _, name := range []string{"a\x1b[2J", "a\rb", "a\u202e", "\xff", "$(id)", "a;b", "-a", "..", strings.Repeat("a", 256)} {
		c.Name = name
		require.ErrorContains(t, c.Validate(), "letters, digits", "%q", name)
	}

	c.Name = "first"
	stop(t, start(t, c))
	c.Name = "a\x1b[2J"
	_, err := server.Start(t.Context(), server.Options{Config: c})
	require.ErrorContains(t, err, "letters, digits", "a member with data cannot take such a name either")
}
