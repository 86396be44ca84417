package console

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// contentSecurityPolicy allows the page its own files and its own origin's API, and nothing else.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// defaultScheduler is the address that the commands use without the flag --scheduler.
const defaultScheduler = "127.0.0.1:2379"

// Options describes the member that serves the page.
type Options struct {
	Member   string
	Release  string
	Addr     string // the host:port at which clients reach the member
	Security *security.TLS
	Browse   func() bool // reports whether the key browser is on; may be nil
	Demo     Stores      // nil outside flotilla demo
}

// Stores controls the stores that run in the scheduler's process. An error has a code of package
// errcode.
type Stores interface {
	// Kill stops a store without handing over its leaders.
	Kill(ctx context.Context, id uint64) error
	// Restart starts a store that was killed.
	Restart(ctx context.Context, id uint64) error
}

// info tells the page where it runs, and what its user may do.
type info struct {
	Member  string `json:"member"`
	Release string `json:"release"`
	Flags   string `json:"flags"` // what a command line needs to reach this cluster
	Admin   bool   `json:"admin"`
	Browse  bool   `json:"browse"`
	Demo    bool   `json:"demo"`
}

// New returns the handler of / and /console/. The port must admit only administrators to methods
// other than GET (guard.HTTP).
func New(o Options) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /{$}", http.RedirectHandler("/console/", http.StatusFound))
	mux.Handle("GET /console", http.RedirectHandler("/console/", http.StatusFound))
	mux.HandleFunc("GET /console/{$}", serveFile)
	mux.HandleFunc("GET /console/{name}", serveFile)
	mux.HandleFunc("GET /console/info", o.serveInfo)
	mux.HandleFunc("GET /console/manual", serveManual)
	mux.HandleFunc("GET /console/manual/{name...}", servePicture)
	mux.HandleFunc("/v1/", referToGateway)
	if o.Demo != nil {
		mux.HandleFunc("POST /console/demo/stores/{id}/kill", changeStore(o.Demo.Kill))
		mux.HandleFunc("POST /console/demo/stores/{id}/restart", changeStore(o.Demo.Restart))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", contentSecurityPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("X-Frame-Options", "DENY")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		mux.ServeHTTP(w, r)
	})
}

func (o Options) serveInfo(w http.ResponseWriter, r *http.Request) {
	isAdmin := guard.HTTPAllowed(o.Security, r, guard.Admin)
	i := info{Member: o.Member, Release: o.Release, Admin: isAdmin, Demo: o.Demo != nil}
	i.Browse = isAdmin && o.Browse != nil && o.Browse()
	if o.Addr != defaultScheduler {
		i.Flags = "--scheduler " + o.Addr
	}
	reply(w, http.StatusOK, i)
}

// referToGateway responds to a user who has taken the console's address for the gateway's.
func referToGateway(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set(errcode.Header, errcode.NoRoute)
	reply(w, http.StatusNotFound, admin.Error{
		Message: "this is a scheduler's port: send requests for keys to a gateway, whose default port is 8379", NoRoute: true,
	})
}

// changeStore returns a route that kills or restarts one of the demo's stores.
func changeStore(change func(context.Context, uint64) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
		if err != nil {
			err = errcode.New(errcode.InvalidRequest, "the id of a store is a number")
		} else {
			err = change(r.Context(), id)
		}
		if err != nil {
			fail(w, err)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}
}

// fail responds with an error, as the API does.
func fail(w http.ResponseWriter, err error) {
	rejection := admin.Error{Message: err.Error(), StatusCode: errcode.HTTPStatus(err)}
	w.Header().Set(errcode.Header, rejection.Code())
	reply(w, rejection.StatusCode, rejection)
}

func reply(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // or the caller has gone
}
