package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
)

type key struct{}

// Mark returns a context that says that a browser has sent the request. guard.Origin uses
// it, because it removes the headers that show this.
func Mark(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// GuardHost rejects a browser's request unless its Host is an IP address, localhost, or the host of
// one of addrs, which are URLs or host:port. It does nothing if tls is true. It must be inside
// guard.Origin.
func GuardHost(next http.Handler, tls bool, addrs ...string) http.Handler {
	if tls {
		return next
	}
	var names []string
	for _, addr := range addrs {
		if u, err := url.Parse(addr); err == nil && u.Host != "" {
			addr = u.Host
		}
		if addr != "" {
			names = append(names, hostName(addr))
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name := hostName(r.Host); r.Context().Value(key{}) != nil && !needsNoDNS(name) && !slices.Contains(names, name) {
			w.Header().Set(errcode.Header, errcode.PermissionDenied)
			w.Header().Set("Content-Type", "application/json; charset=utf-8")
			w.Header().Set("X-Content-Type-Options", "nosniff")
			w.WriteHeader(http.StatusForbidden)
			why := fmt.Sprintf("a browser may not call this port by the name %.100s: "+
				"use its IP address or the name that the process advertises, or run flotilla console", name)
			_ = json.NewEncoder(w).Encode(map[string]string{"error": why}) // or the caller has gone
			return
		}
		next.ServeHTTP(w, r)
	})
}

// hostName returns a host without its port, in the form in which names are compared.
func hostName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}

// needsNoDNS reports whether a browser finds a host without asking a name server.
func needsNoDNS(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil || strings.HasSuffix("."+name, ".localhost")
}
