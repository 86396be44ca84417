package httpapi

import (
	"maps"
	"net/http"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/rpc/browser"
	"github.com/flotillakv/flotilla/security/guard"
)

var inertHeaders = http.Header{
	"Cache-Control":           {"no-store"},
	"Content-Security-Policy": {"default-src 'none'; sandbox"},
	"X-Content-Type-Options":  {"nosniff"},
}

// MakeInert keeps a response from being cached, or used as a page, a script or a style sheet.
func MakeInert(h http.Header) { maps.Copy(h, inertHeaders) }

// CheckBrowser rejects every request that a foreign web page may have caused. That includes reads
// whose response the page cannot see, because their status and duration show whether a key exists.
func CheckBrowser(r *http.Request) error {
	var why string
	switch site := r.Header.Get("Sec-Fetch-Site"); {
	case site == "" && r.Header["Origin"] != nil,
		site != "" && site != "none" && site != "same-origin",
		r.Header["Sec-Purpose"] != nil: // a page's prefetch may claim to come from the user
		why = "a web page of another origin may not use the gateway: call it from your server"
	case site == "" && r.Header["Accept-Language"] != nil && strings.HasPrefix(r.UserAgent(), "Mozilla/"):
		// Elsewhere a browser does not say who has caused a request. A page of another origin can
		// remove neither of these headers.
		why = "a browser may use the gateway only at localhost or with TLS"
	case !passesGuards(r):
		why = "this looks like a browser's request under a foreign host name: use the gateway's IP address or TLS, " +
			"or send neither Accept-Language nor a browser's User-Agent"
	default:
		return nil
	}
	return reject(http.StatusForbidden, errcode.PermissionDenied, "%s", why)
}

var guards = guard.Origin(browser.GuardHost(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), false))

// passesGuards reports whether a request passes the guards that all ports have against DNS
// rebinding. With TLS the certificate does their work.
func passesGuards(r *http.Request) bool {
	if r.TLS != nil || guard.HTTPCertificate(r) != nil {
		return true
	}
	var v verdict
	guards.ServeHTTP(&v, r)
	return !v.rejected
}

// A verdict takes a guard's response, whose advice is meant for the console's users.
type verdict struct{ rejected bool }

func (*verdict) Header() http.Header         { return http.Header{} }
func (*verdict) Write(p []byte) (int, error) { return len(p), nil }
func (v *verdict) WriteHeader(int)           { v.rejected = true }
