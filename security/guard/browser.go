package guard

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/rpc/browser"
)

// Origin keeps web pages from using a port through their visitor's browser. It rejects a
// change from another origin. On a plaintext loopback port it also rejects every request of a
// browser with a foreign Host, because a page can point its own name at this machine, and is then
// of the same origin. Other programs pass. HTTP includes this guard.
//
// next gets the request without the headers that mark a browser, so that a member to which it is
// forwarded does not take this port for another origin.
func Origin(next http.Handler) http.Handler {
	origins := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch marks := browserHeaders(r); {
		case len(marks) == 0:
			next.ServeHTTP(w, r)
		case origins.Check(r) != nil:
			forbid(w, "a web page of another origin may change nothing here")
		case onPlainLoopback(r) && !namesLoopback(r.Host):
			forbid(w, "a browser must call this port by localhost or a loopback address")
		default:
			ctx := r.Context()
			if !slices.Equal(marks, []string{"User-Agent"}) { // PowerShell and many monitors say Mozilla too
				ctx = browser.Mark(ctx)
			}
			r = r.Clone(ctx)
			for _, name := range marks {
				r.Header.Del(name)
			}
			next.ServeHTTP(w, r)
		}
	})
}

// browserHeaders returns the names of the headers that show that a browser has sent a request.
//
// A GET to a foreign name without TLS has neither Origin nor Sec-Fetch headers, and a page may
// replace User-Agent. It cannot remove Accept-Language. Node.js sends that header too, but together
// with Sec-Fetch-Mode, which a page cannot add.
func browserHeaders(r *http.Request) (names []string) {
	for _, name := range []string{"Origin", "Sec-Fetch-Site"} {
		if r.Header.Get(name) != "" {
			names = append(names, name)
		}
	}
	if strings.HasPrefix(r.UserAgent(), "Mozilla/") {
		names = append(names, "User-Agent")
	}
	if len(r.Header.Values("Accept-Language")) > 0 && r.Header.Get("Sec-Fetch-Mode") == "" {
		names = append(names, "Accept-Language")
	}
	return names
}

// onPlainLoopback reports whether a request has come to a loopback address without TLS.
func onPlainLoopback(r *http.Request) bool {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return local != nil && local.IP.IsLoopback() && r.TLS == nil && r.Context().Value(stateKey{}) == nil
}

// namesLoopback reports whether a Host header names this machine without the help of DNS.
func namesLoopback(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return ip.Unmap().IsLoopback()
	}
	return strings.HasSuffix("."+strings.ToLower(strings.TrimSuffix(host, ".")), ".localhost")
}
