package guard

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/security"
)

// HTTP passes GET and HEAD to next, and other requests only if an administrator sends them. It
// wraps a whole port, so that a new route cannot be open by accident. It includes Origin.
func HTTP(t *security.TLS, next http.Handler) http.Handler {
	return Origin(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet || r.Method == http.MethodHead || HTTPAllowed(t, r, Admin) {
			next.ServeHTTP(w, r)
			return
		}
		forbid(w, "only for administrators")
	}))
}

// forbid rejects a request. why needs no escaping in JSON.
func forbid(w http.ResponseWriter, why string) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set(errcode.Header, errcode.PermissionDenied)
	w.WriteHeader(http.StatusForbidden)
	_, _ = io.WriteString(w, `{"error": "`+why+`"}`+"\n") // or the caller has gone
}

type stateKey struct{}

// ConnContext remembers a connection's handshake for HTTP; it is
// http.Server's hook of that name.
func ConnContext(ctx context.Context, conn net.Conn) context.Context {
	if secure, ok := conn.(Secured); ok {
		return context.WithValue(ctx, stateKey{}, secure.ConnectionState)
	}
	return ctx
}

// HTTPAllowed reports whether the caller of a request is of the wanted class.
func HTTPAllowed(t *security.TLS, r *http.Request, wanted Access) bool {
	if !t.Enabled() {
		return true
	}
	name, ok := HTTPIdentity(r)
	return ok && allows(t, name, wanted)
}

// HTTPIdentity returns the common name of the verified certificate of a request, if it has one.
func HTTPIdentity(r *http.Request) (string, bool) {
	if c := HTTPCertificate(r); c != nil {
		return c.Subject.CommonName, true
	}
	return "", false
}

// HTTPCertificate returns the verified certificate of a request, or nil.
func HTTPCertificate(r *http.Request) *x509.Certificate {
	state := r.TLS
	if ask, ok := r.Context().Value(stateKey{}).(func() tls.ConnectionState); ok {
		now := ask() // the handshake is over once a request has come
		state = &now
	}
	if state == nil || len(state.VerifiedChains) == 0 || len(state.VerifiedChains[0]) == 0 {
		return nil
	}
	return state.VerifiedChains[0][0]
}
