package etcdapi

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/gateway/internal/httpapi"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/rpc/portmux"
	"github.com/flotillakv/flotilla/security/guard"
)

// jsonWeight is how much more memory a message takes than over gRPC, for base64 and its copies.
const jsonWeight = 3

func (e *endpoint) newJSONServer() *http.Server {
	routes := newJSONRoutes()
	handle := func(w http.ResponseWriter, r *http.Request) {
		c, ctx := e.newCall(r.Context(), caller.Identify(guard.HTTPCertificate(r)), jsonWeight)
		x := &jsonExchange{
			ResponseWriter: w, call: c, request: r.WithContext(ctx), routes: routes,
			conn: http.NewResponseController(w), patience: e.server.o.Stall,
		}

		err := e.translate(ctx, x.serve(ctx))
		if err != nil {
			x.fail(status.Convert(err))
		}
		c.end(err)
	}

	return &http.Server{
		Handler:           http.HandlerFunc(handle),
		ConnContext:       guard.ConnContext,
		MaxHeaderBytes:    maxHeaderBytes,
		ReadHeaderTimeout: portmux.SniffTimeout,
		IdleTimeout:       e.server.o.Idle,
	}
}

// jsonExchange is an HTTP request and its response. Errors of setting a deadline are ignored, because
// the next read or write fails too.
type jsonExchange struct {
	http.ResponseWriter
	call     *call
	request  *http.Request
	routes   *runtime.ServeMux
	conn     *http.ResponseController
	patience time.Duration

	err   error // of a generated handler
	wrote bool
}

func (x *jsonExchange) serve(ctx context.Context) error {
	r, e := x.request, x.call.endpoint
	httpapi.MakeInert(x.Header())
	x.Header().Set("Content-Type", "application/json")
	if r.ContentLength != 0 {
		_ = x.conn.SetReadDeadline(time.Now().Add(x.patience))

		// This holds until the body is read, for whose end the server would otherwise wait. HTTP/2 does
		// not wait, and would take the header as an order to stop the whole connection.
		if r.ProtoMajor == 1 {
			x.Header().Set("Connection", "close")
		}
	}

	if err := httpapi.CheckBrowser(r); err != nil {
		return status.Errorf(codes.PermissionDenied, "flotilla: %v", err)
	}
	if served, err := x.identify(ctx); served || err != nil {
		return err
	}
	if !strings.HasPrefix(r.URL.Path, "/v3") {
		x.dropBody()
	}
	if x.serveProbe(ctx) {
		return nil
	}
	if r.URL.Path == "/metrics" {
		return x.serveMetrics(ctx)
	}

	if rest, old := strings.CutPrefix(r.URL.Path, "/v3beta/"); old {
		r.URL.Path = "/v3/" + rest
	}
	if r.Method != http.MethodPost || !strings.HasPrefix(r.URL.Path, "/v3/") {
		return noJSONRoute(r)
	}
	x.call.method = e.methods[jsonStreams[r.URL.Path]] // a unary route sets it later
	if err := e.withdrawal.check(ctx); err != nil {
		x.Header().Set("Connection", "close") // a load balancer may give the next one to another gateway
		return err
	}
	if err := x.call.admit(ctx); err != nil {
		return err
	}
	if name, is := jsonStreams[r.URL.Path]; is {
		return x.serveStream(ctx, name)
	}

	if err := x.bufferBody(ctx, e.limits().jsonBytes()); err != nil {
		return err
	}
	x.routes.ServeHTTP(x, r)
	return x.err
}

// bufferBody replaces the request's body by a copy in memory.
func (x *jsonExchange) bufferBody(ctx context.Context, limit int64) error {
	r := x.request
	size, content := r.ContentLength, io.Reader(r.Body)

	// Most bodies of unknown length are short, and a lock would keep its memory while it waits.
	if size < 0 {
		head, err := io.ReadAll(io.LimitReader(content, smallBytes))
		if err != nil {
			return unreadable(err)
		}
		if len(head) < smallBytes {
			size = int64(len(head))
		}
		content = io.MultiReader(bytes.NewReader(head), content)
	}

	most := int(limit)
	if size >= 0 {
		most = int(min(size, limit))
	}
	if err := x.call.grow(ctx, most*jsonWeight); err != nil {
		return err
	}

	_ = x.conn.SetReadDeadline(time.Now().Add(timeFor(most, x.patience)))
	x.call.admitted.AwaitClient()
	body, err := readRequest(nil, content, size, limit)
	x.call.admitted.ResumeWork()
	if err != nil {
		return err
	}
	_ = x.conn.SetReadDeadline(time.Time{})
	x.Header().Del("Connection")

	r.Body = io.NopCloser(bytes.NewReader(body))
	return x.call.growElements(ctx, bytes.Count(body, []byte("{"))) // base64 has no braces
}

// dropBody disposes of a body that will not be read, if it comes over HTTP/2.
func (x *jsonExchange) dropBody() {
	r := x.request
	_, streams := jsonStreams[r.URL.Path]
	switch {
	case r.ProtoMajor != 2:
	case streams && r.ContentLength < 0: // the client may keep the body open for further requests
		_ = r.Body.Close() // it cannot fail
	default:
		httpapi.DrainHTTP2(x.ResponseWriter, r)
	}
}

// Write gives up on a client that does not read.
func (x *jsonExchange) Write(data []byte) (n int, _ error) {
	x.wrote = true
	size := pieceBytes
	if x.request.ProtoMajor == 1 {
		size = max(size, len(data)) // pacedListener has the reason
	}

	for piece := range slices.Chunk(data, size) {
		_ = x.conn.SetWriteDeadline(time.Now().Add(x.patience))
		written, err := x.ResponseWriter.Write(piece)
		n += written
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

func (x *jsonExchange) respond(code int, body any) {
	if !x.wrote {
		x.WriteHeader(code)
	}
	_ = json.NewEncoder(x).Encode(body) // or the client has gone
}

// fail writes an error with the fields of etcd 3.5 and of later versions, since clients expect either.
func (x *jsonExchange) fail(s *status.Status) {
	x.dropBody()

	code := runtime.HTTPStatusFromCode(s.Code())
	switch s.Code() {
	case codes.PermissionDenied:
		x.Header().Set("Connection", "close") // the next connection may have a new certificate
	case codes.Unauthenticated:
		httpapi.Challenge(x.Header(), x.request)
	}

	body := map[string]any{"code": s.Code(), "message": s.Message()}
	if _, streams := jsonStreams[x.request.URL.Path]; streams {
		body["grpc_code"], body["http_code"], body["http_status"] = s.Code(), code, http.StatusText(code)
		body = map[string]any{"error": body}
	} else {
		body["error"] = s.Message()
	}
	x.respond(code, body)
}

func noJSONRoute(r *http.Request) error {
	return status.Errorf(codes.NotFound, "flotilla: there is no route %.16s %.64q: this port serves etcd's v3 API, "+
		"such as POST /v3/kv/range, without WebSockets", r.Method, r.URL.Path)
}
