package httpapi

import (
	"cmp"
	_ "embed" // for the OpenAPI file
	"net/http"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// Options configure a handler. All are optional.
type Options struct {
	// Observe is called after each request with the name of its call, such as "put", and its error
	// code or "ok". Both come from fixed sets.
	Observe func(call, code string, took time.Duration)
	// ClientTimeout is how long a client may take to send or receive 256 KiB. Zero means 30 seconds.
	ClientTimeout time.Duration
	// KeepAlive is the interval of the comments in a watch. Zero means 25 seconds, by when the
	// service has reported a watch that cannot begin.
	KeepAlive time.Duration
}

const defaultClientTimeout = 30 * time.Second

type handler struct {
	Options
	service *core.Service
}

// New returns the handler of all routes. It needs requests as they arrived: an http.ServeMux in
// front of it would clean the keys, and guard.Origin would hide foreign pages from it.
func New(service *core.Service, opts Options) http.Handler {
	opts.ClientTimeout = cmp.Or(opts.ClientTimeout, defaultClientTimeout)
	opts.KeepAlive = cmp.Or(opts.KeepAlive, 25*time.Second)
	return &handler{opts, service}
}

type route struct {
	method, path string
	call         string
	serve        func(*exchange) error
}

// These paths are followed by a slash and the key, or have the key as a parameter.
const (
	keyPath       = "/v1/kv"
	incrementPath = "/v1/increment"
)

var routes = []route{
	{http.MethodGet, keyPath, "get", (*exchange).get},
	{http.MethodHead, keyPath, "get", (*exchange).get},
	{http.MethodPut, keyPath, "put", (*exchange).put},
	{http.MethodDelete, keyPath, "delete", (*exchange).delete},
	{http.MethodPost, incrementPath, "increment", (*exchange).increment},
	{http.MethodGet, "/v1/scan", "scan", (*exchange).scan},
	{http.MethodPost, "/v1/batch", "batch", (*exchange).batch},
	{http.MethodPost, "/v1/txn", "txn", (*exchange).txn},
	{http.MethodGet, "/v1/watch", "watch", (*exchange).watch},
	{http.MethodGet, "/v1/openapi.yaml", "openapi", (*exchange).openAPI},
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began := time.Now()
	x := &exchange{handler: h, w: w, r: r, unread: r.ContentLength != 0}
	found, code := findRoute(r), "ok"
	if err := x.run(found); err != nil {
		failure := describe(h.service.PreferNotServing(x.choice, err))
		code = failure.Code
		x.fail(failure)
	}
	h.service.Count(x.who, "", code)
	if h.Observe != nil {
		h.Observe(found.call, code, time.Since(began))
	}
}

func (x *exchange) run(found route) (err error) {
	defer x.end()
	if err := CheckBrowser(x.r); err != nil {
		return err
	}
	if x.choice, err = core.ParseSiteChoice(x.r.Header[core.PromotionHeader]); err != nil {
		return err
	}
	if x.who, err = Identify(x.service, x.r); err != nil {
		return err
	}
	if err := checkHeaders(x.r); err != nil {
		return err
	}
	return found.serve(x)
}

func routePath(r *http.Request) string {
	switch {
	case strings.HasPrefix(r.URL.Path, keyPath+"/"):
		return keyPath
	case strings.HasPrefix(r.URL.Path, incrementPath+"/"):
		return incrementPath
	}
	return r.URL.Path
}

func findRoute(r *http.Request) route {
	path := routePath(r)
	for _, known := range routes {
		if known.path == path && known.method == r.Method {
			return known
		}
	}
	return route{call: "other", serve: (*exchange).noRoute}
}

func (x *exchange) noRoute() error {
	path := routePath(x.r)
	var methods []string
	for _, known := range routes {
		if known.path == path {
			methods = append(methods, known.method)
		}
	}
	if strings.HasPrefix(path, "/v3/") {
		return reject(http.StatusNotFound, errcode.NoRoute, "there is no route %.64q: %s", path, core.EtcdPortHint)
	}
	if methods == nil {
		return reject(http.StatusNotFound, errcode.NoRoute,
			"there is no route %.64q: keys are at /v1/kv/KEY, and /v1/openapi.yaml describes all routes", path)
	}
	allowed := strings.Join(methods, ", ")
	x.w.Header().Set("Allow", allowed)
	return reject(http.StatusMethodNotAllowed, errcode.NoRoute, "%s does not take the method %.16s: use %s", path, x.r.Method, allowed)
}

// checkHeaders rejects the headers that ask for something that the gateway would not do.
func checkHeaders(r *http.Request) error {
	h, path := r.Header, routePath(r)
	for _, coding := range h["Content-Encoding"] {
		if !strings.EqualFold(coding, "identity") {
			return reject(http.StatusUnsupportedMediaType, errcode.InvalidRequest, "Content-Encoding is not supported: send the body uncompressed")
		}
	}

	switch writes := r.Method == http.MethodPut || r.Method == http.MethodPost; {
	case writes && (h["Flotilla-Ttl-Seconds"] != nil || h["Flotilla-Deadline"] != nil):
		return core.Invalid("Flotilla-Ttl-Seconds and Flotilla-Deadline are headers of responses: use ttl_seconds to let a key expire")
	case h[keyspaceHeader] != nil && (len(h[keyspaceHeader]) > 1 || h.Get(keyspaceHeader) == ""):
		return core.Invalid("%s must have the name of exactly one keyspace", keyspaceHeader)
	case h["Content-Range"] != nil:
		return core.Invalid("Content-Range is not supported: send the whole value")
	case h["If-Unmodified-Since"] != nil:
		return core.Invalid("If-Unmodified-Since is not supported: use If-Match with an ETag")
	case path != keyPath && (h[ifMatch] != nil || h[ifNoneMatch] != nil):
		return core.Invalid("If-Match and If-None-Match apply only to /v1/kv: otherwise use the conditions of /v1/txn")
	}
	return nil
}

//go:embed openapi.yaml
var openAPIFile []byte

func (x *exchange) openAPI() error {
	if err := parseQuery(x.r.URL.RawQuery, scope(new(string), new(bool))); err != nil {
		return err
	}
	if err := x.refuseBody(); err != nil {
		return err
	}
	x.respond(http.StatusOK, "application/yaml", openAPIFile)
	return nil
}
