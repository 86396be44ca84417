package httpapi

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

const chunked = "Transfer-Encoding: chunked"

func TestBodiesUpToTheLimit(t *testing.T) {
	f := start(t)
	text := strings.Repeat("0123456", core.MaxValue/6)
	for _, size := range []int{0, smallBody, smallBody + 1, pieceSize, core.MaxValue} {
		etag := f.expect(204, "PUT /v1/kv/k", text[:size], chunked).Get("ETag")
		require.True(t, text[:size] == f.expect(200, "GET /v1/kv/k", "").body, size)
		require.Equal(t, etag, f.expect(204, "PUT /v1/kv/k", text[:size]).Get("ETag"))
	}
	f.expect(413, "PUT /v1/kv/k", text[:core.MaxValue+1], chunked)
	// Like Python's urllib, this client reads only after it has sent everything.
	f.dial("PUT /v1/kv/k", fmt.Sprint("Content-Length: ", len(text))).send(text).expect(413)
	f.dial("DELETE /v1/kv/k", chunked).send("0\r\n\r\n").expect(204)

	f.dial("PUT /v1/kv/k", "Expect: 100-continue", "Content-Length: 99999999").expect(413)
	c := f.dial("PUT /v1/kv/k", "Expect: 100-continue", "Content-Length: 1")
	c.expect(100)
	c.send("v").expect(204)
}

func TestIncompleteBodyWritesNothing(t *testing.T) {
	f := start(t)
	const batch = `{"operations":[{"op":"put","key":"k","value":"v"}]}`
	chunk := fmt.Sprintf("%x\r\n%s\r\n", len(batch), batch)
	for _, line := range []string{"PUT /v1/kv/k", "POST /v1/batch"} {
		for header, body := range map[string]string{"Content-Length: 99": batch, chunked: chunk} {
			c := f.dial(line, header).send(body)
			require.NoError(t, c.CloseWrite())
			c.expect(400)
			f.impatientReader().dial(line, header).send(body).expect(408)
		}
		f.dial(line, chunked).send(chunk + "zz\r\n").expect(400)
	}
	f.expect(404, "GET /v1/kv/k", "")
}

// impatientReader returns a gateway that soon gives up on a body, but always sends its response.
func (f *fixture) impatientReader() *fixture {
	h := New(f.service, Options{ClientTimeout: 20 * time.Millisecond})
	return f.with(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h.ServeHTTP(patientWriter{w}, r) }))
}

type patientWriter struct{ http.ResponseWriter }

func (w patientWriter) Unwrap() http.ResponseWriter    { return w.ResponseWriter }
func (patientWriter) SetWriteDeadline(time.Time) error { return nil }

func TestClientThatDoesNotReadIsCutOff(t *testing.T) {
	f := start(t)
	f.expect(204, "PUT /v1/kv/k", strings.Repeat("v", 2<<20))
	ended := make(chan string, 1)
	f.server = httptest.NewUnstartedServer(New(f.service, Options{
		ClientTimeout: 20 * time.Millisecond, Observe: func(call, _ string, _ time.Duration) { ended <- call },
	}))
	f.server.Config.ConnState = func(c net.Conn, _ http.ConnState) { _ = c.(*net.TCPConn).SetWriteBuffer(4096) }
	f.server.Start()
	t.Cleanup(f.server.Close)
	for call, path := range map[string]string{"get": "/v1/kv/k", "scan": "/v1/scan", "watch": "/v1/watch?contents=true"} {
		f.dial("GET " + path)
		select {
		case got := <-ended:
			require.Equal(t, call, got)
		case <-time.After(time.Minute):
			t.Fatalf("the %s still waits for its client", call)
		}
	}
}
