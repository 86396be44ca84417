package httpapi

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// A fixture is a gateway of a real cluster. It checks every response against the OpenAPI file.
type fixture struct {
	*testing.T
	cluster   *testcluster.Cluster
	service   *core.Service
	scheduler *scheduler.Client
	server    *httptest.Server
	seen      map[string]bool // by validate

	loseResponses *atomic.Bool // of the stores
}

type lossyStream struct {
	grpc.ClientStream
	lose *atomic.Bool
}

func (s lossyStream) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); !s.lose.Load() {
		return err
	}
	return io.ErrUnexpectedEOF
}

func (f *fixture) intercept(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, conn, method, opts...)
	return lossyStream{s, f.loseResponses}, err
}

func start(t *testing.T) *fixture {
	t.Parallel()
	f := fixture{T: t, cluster: testcluster.Start(t, testcluster.Stores(1)), seen: map[string]bool{}, loseResponses: new(atomic.Bool)}
	pd, err := scheduler.New(t.Context(), []string{f.cluster.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { pd.Close() })
	stores := client.Options{DialOptions: []grpc.DialOption{grpc.WithChainStreamInterceptor(f.intercept)}}
	// With so little memory, a large call that is not ended blocks the next.
	f.service = core.New(core.Options{Scheduler: pd, Client: stores, Memory: 2 << 20})
	t.Cleanup(f.service.Close)
	f.scheduler = pd
	return f.with(New(f.service, Options{}))
}

// with returns a fixture that has another server.
func (f *fixture) with(h http.Handler) *fixture {
	other := *f
	other.server = httptest.NewServer(h)
	f.Cleanup(other.server.Close)
	return &other
}

// request takes a line such as "GET /v1/scan", and headers such as "If-Match: *".
func (f *fixture) request(line, body string, headers ...string) *http.Request {
	method, path, _ := strings.Cut(line, " ")
	req, err := http.NewRequestWithContext(f.Context(), method, f.server.URL+path, strings.NewReader(body))
	require.NoError(f, err)
	for _, header := range headers {
		switch name, value, _ := strings.Cut(header, ": "); name {
		case "Host":
			req.Host = value
		case "Transfer-Encoding":
			req.ContentLength = -1
		default:
			req.Header.Add(name, value)
		}
	}
	return req
}

type response struct {
	http.Header
	body string
}

// expect sends a request, and requires a status. It follows no redirect.
func (f *fixture) expect(status int, line, body string, headers ...string) response {
	f.Helper()
	resp, err := f.server.Client().Transport.RoundTrip(f.request(line, body, headers...))
	require.NoError(f, err)
	return f.receive(status, resp, body)
}

func (f *fixture) receive(status int, resp *http.Response, sent string) response {
	f.Helper()
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 32<<20))
	require.NoError(f, err)
	require.Equal(f, status, resp.StatusCode, "%s %.99s %v %.99s: %.300s", resp.Request.Method, resp.Request.URL, resp.Request.Header, sent, body)
	f.validate(resp, sent, body)
	return response{resp.Header, string(body)}
}

// member returns a string of a JSON response, or "".
func (f *fixture) member(r response, name string) string {
	var members map[string]any
	require.NoError(f, json.Unmarshal([]byte(r.body), &members))
	text, _ := members[name].(string)
	return text
}

// A connection sends what a well-behaved client would not.
type connection struct {
	*net.TCPConn
	f    *fixture
	line string
	in   *bufio.Reader
}

// dial sends the head of a request.
func (f *fixture) dial(line string, headers ...string) *connection {
	conn, err := net.DialTCP("tcp", nil, f.server.Listener.Addr().(*net.TCPAddr))
	require.NoError(f, err)
	f.Cleanup(func() { _ = conn.Close() })
	require.NoError(f, conn.SetDeadline(time.Now().Add(time.Minute)))
	c := &connection{conn, f, line, bufio.NewReader(conn)}
	return c.send(line + " HTTP/1.1\r\n" + strings.Join(append(headers, "Host: localhost"), "\r\n") + "\r\n\r\n")
}

func (c *connection) send(text string) *connection {
	_, err := io.WriteString(c, text)
	require.NoError(c.f, err)
	return c
}

func (c *connection) expect(status int) {
	c.f.Helper()
	resp, err := http.ReadResponse(c.in, c.f.request(c.line, ""))
	require.NoError(c.f, err)
	require.Equal(c.f, status, resp.StatusCode)
	if status != http.StatusContinue {
		c.f.receive(status, resp, "")
	}
}

func TestEveryRouteRejectsBadInput(t *testing.T) {
	f := start(t)
	rejects := func(status int, says, line, body string, headers ...string) {
		t.Helper()
		require.Contains(t, f.member(f.expect(status, line, body, headers...), "error"), says)
	}
	for _, r := range routes {
		line := r.method + " " + r.path
		if r.path == keyPath || r.path == incrementPath {
			line += "/k"
		}
		if r.method == "HEAD" {
			f.expect(400, line+"?keyspac=a", "")
			continue
		}
		rejects(400, `"keyspac" is unknown: use keyspace, txn`, line+"?keyspac=a", "")
		rejects(400, `"\x1b\xff" is unknown`, line+"?%1b%ff", "")
		rejects(400, `"txn" is given twice`, line+"?txn=true&%74xn=true", "")
		rejects(400, `"txn" must be true or false`, line+"?txn=", "")
		rejects(400, `"keyspace" has a %`, line+"?keyspace=%zz", "")
		rejects(400, `"keyspace" must be UTF-8`, line+"?keyspace=%ff", "")
		rejects(415, "Content-Encoding", line, "{}", "Content-Encoding: gzip")
		rejects(400, "Content-Range", line, "{}", "Content-Range: bytes 0-1/9")
		rejects(400, "If-Unmodified-Since", line, "", "If-Unmodified-Since: Thu, 01 Jan 2026 00:00:00 GMT")
		rejects(400, "If-Match", line, "", "If-Match: x")
		require.Contains(t, f.expect(405, "PATCH "+r.path, "x").Get("Allow"), r.method)
		switch {
		case r.method == "GET", r.method == "DELETE", r.path == incrementPath:
			rejects(400, "takes no body", line, "{}")
		case r.method == "POST":
			rejects(400, "not valid JSON", line, "key=value")
			rejects(400, `"txn" is given twice`, line+"?txn=true", `{"txn":false}`)
			f.dial(line, "Content-Length: 9000000000000000000").expect(413)
		}
	}
	for _, path := range []string{"/", "/v1/kvx", "//v1/kv/a", "/v1/scan/", "/v1/x/../scan", "/%ff"} {
		rejects(404, "no route", "GET "+path, "")
	}
	rejects(400, "key is empty", "PUT /v1/kv/", "v")
	rejects(400, "key is given twice", "PUT /v1/kv/a?key=", "v")
	rejects(413, "limit", "PUT /v1/kv/"+strings.Repeat("k", core.MaxKey+1), "v")
	rejects(400, `"ttl_seconds" must be a whole number`, "PUT /v1/kv/a?ttl_seconds=1h", "v")
	rejects(400, `"ttl_seconds" is unknown`, "DELETE /v1/kv/a?ttl_seconds=1", "")
	rejects(400, "use /v1/increment/KEY", "POST /v1/increment", "")
	rejects(400, `"delta" must be a whole number`, "POST /v1/increment/a?delta=", "")
	rejects(400, "100 years", "POST /v1/increment/a?ttl_seconds=99999999999", "")
	rejects(400, "only a put takes", "POST /v1/txn", `{"success":[{"op":"increment","key":"a","value":"5"}]}`)
	rejects(400, "only an increment", "POST /v1/txn", `{"success":[{"op":"get","key":"a","delta":0}]}`)
	rejects(400, "take ttl_seconds", "POST /v1/txn", `{"success":[{"op":"get","key":"a","ttl_seconds":1}]}`)
	rejects(400, "prefix is empty", "DELETE /v1/kv?prefix=", "")
	rejects(400, `"prefix" is unknown`, "DELETE /v1/kv/a?prefix=true", "")
	rejects(400, "neither a key nor conditions", "DELETE /v1/kv?prefix=a&key=a", "")
	rejects(400, "neither a key nor conditions", "DELETE /v1/kv?prefix=a", "", "If-Match: *")
	rejects(400, "key is empty", "GET /v1/watch?key=", "")
	rejects(400, "leave out prefix", "GET /v1/watch?key=a&prefix=a", "")
	for _, read := range []string{"GET /v1/kv/a?at=", "GET /v1/scan?at="} {
		for _, at := range []string{"", "0", "0:0", "09:30", "1800000000", "-5m", "yesterday", "2026-01-31"} {
			rejects(400, "not a time to read at", read+at, "")
		}
		rejects(400, "ahead of the scheduler's clock", read+"2999-01-01T00:00:00Z", "")
		rejects(409, "another cluster", read+"1:471396812165742594", "")
		rejects(400, "another keyspace", read+"0:471396812165742594:k9", "")
	}
	rejects(409, "no keyspace", "PUT /v1/kv/a?keyspace=none", "v")
	rejects(400, `"limit" is too large`, "GET /v1/scan?limit=4294967297", "")
	rejects(400, "page_token", "GET /v1/scan?page_token=x", "")
	rejects(400, "position", "GET /v1/watch?since=yesterday", "")
	rejects(400, "position", "GET /v1/watch", "", "Last-Event-ID: \xff")
	rejects(400, "twice", "GET /v1/watch", "", "Last-Event-ID: 1", "Last-Event-ID: 2")
	require.Contains(t, f.expect(200, "GET /v1/scan", "").body, `"pairs":[]`)
}
