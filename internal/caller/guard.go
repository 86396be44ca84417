package caller

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/security"
)

// Guard applies the part of the catalog that holds on every port. It checks each request and each
// message of a stream, because a connection may be older than a revocation.
type Guard struct {
	TLS   *security.TLS
	Index func() *keyspace.Index // nil while the catalog is unknown
}

// Check returns a *keyspace.Refusal if the caller's certificate is revoked, or that of its gateway.
func (g Guard) Check(who keyspace.Caller) error {
	switch x := g.Index(); {
	case x == nil || !x.Revokes(who):
		return nil
	case who.Via != "" || !slices.Contains(x.Access.Revoked, who.Serial):
		return x.CheckCertificates(who)
	}
	return keyspace.Denied.Errorf("%s", phrase.Revoked(who.Serial)) // the commands add their own advice
}

// Status returns a refusal as the error of a gRPC call, and nil for nil.
func Status(refusal error) error {
	if refusal == nil {
		return nil
	}
	return status.Error(codes.PermissionDenied, refusal.Error())
}

// Stream is the interceptor for the streams of a port on which gateways name no callers.
func (g Guard) Stream(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	return g.serve(Of(stream.Context(), g.TLS), srv, stream, next)
}

// serve runs the handler of a stream, and checks the caller at each message.
func (g Guard) serve(who keyspace.Caller, srv any, stream grpc.ServerStream, next grpc.StreamHandler) error {
	if !g.TLS.Enabled() {
		return next(srv, stream)
	}
	guarded := &guardedStream{stream, g, who}
	if err := guarded.check(); err != nil {
		return err
	}
	err := next(srv, guarded)
	if refusal := guarded.check(); refusal != nil { // a handler may drop the error of a message
		return refusal
	}
	return err
}

type guardedStream struct {
	grpc.ServerStream
	guard Guard
	who   keyspace.Caller
}

func (s *guardedStream) check() error { return Status(s.guard.Check(s.who)) }

func (s *guardedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return s.check()
}

func (s *guardedStream) SendMsg(m any) error {
	if err := s.check(); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(m)
}

// Restricts reports whether rights limit a caller, or may do so because the catalog is unknown.
func (g Guard) Restricts(who keyspace.Caller) bool {
	if x := g.Index(); x != nil {
		return x.Access.Enabled && !who.Privileged
	}
	return Secured(g.TLS) && !who.Privileged
}

// ErrAdministrators refuses a page that is closed to users while rights are on.
var ErrAdministrators = keyspace.Denied.Errorf("only for administrators while rights are on")

// Handler guards an HTTP port. It also keeps restricted callers from Go's profiles, because the
// arguments in a stack trace may be parts of keys.
func (g Guard) Handler(next http.Handler) http.Handler {
	if !g.TLS.Enabled() {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		who := OfRequest(r, g.TLS)
		switch err := g.Check(who); {
		case err != nil:
			w.Header().Set("Connection", "close") // the next connection may have a new certificate
			Refuse(w, err)
		case strings.HasPrefix(r.URL.Path, "/debug/") && g.Restricts(who):
			Refuse(w, ErrAdministrators)
		default:
			next.ServeHTTP(&guardedResponse{ResponseWriter: w, guard: g, who: who}, r)
		}
	})
}

// Refuse responds to an HTTP request with an error and the status of its code.
func Refuse(w http.ResponseWriter, err error) {
	code := errcode.HTTPStatus(err)
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set(errcode.Header, errcode.FromHTTPStatus(code))
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": err.Error()}) // or the caller has gone
}

// guardedResponse ends a response when its caller is revoked.
type guardedResponse struct {
	http.ResponseWriter
	guard Guard
	who   keyspace.Caller

	started bool  // the status has been chosen
	refusal error // has taken the place of the handler's response
}

// WriteHeader tells a caller that was revoked while its request waited, which would otherwise get
// the status 200 without a body.
func (w *guardedResponse) WriteHeader(code int) {
	if w.started {
		return
	}
	w.started = true

	if w.refusal = w.guard.Check(w.who); w.refusal != nil {
		clear(w.Header())
		Refuse(w.ResponseWriter, w.refusal)
		return
	}
	w.ResponseWriter.WriteHeader(code)
}

func (w *guardedResponse) Write(p []byte) (int, error) {
	if err := cmp.Or(w.refusal, w.guard.Check(w.who)); err != nil {
		w.WriteHeader(http.StatusOK)
		return 0, err
	}
	w.started = true
	return w.ResponseWriter.Write(p)
}

// Flush is for etcd's streams, which do not use an http.ResponseController.
func (w *guardedResponse) Flush() { _ = w.FlushError() } // the next write fails too

func (w *guardedResponse) FlushError() error {
	w.started = true
	return http.NewResponseController(w.ResponseWriter).Flush()
}

func (w *guardedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
