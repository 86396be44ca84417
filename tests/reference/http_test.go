package reference

import (
	"go/ast"
	"go/types"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// The packages that register routes.
const (
	sharedRoutes    = "internal/probe"
	storeRoutes     = "kv/server"
	schedulerRoutes = "scheduler/api"
)

// route is a call that registers a handler. Its description is the comment above the call.
type route struct {
	method, path string
	description  string
	section      string // from the comment of the function: "... adds the routes for SECTION."
	byCaller     bool
}

var sectionComment = regexp.MustCompile(`adds the routes for (.*)\.$`)

// routesOf returns the routes of a package in the order of its source.
func routesOf(t *testing.T, dir string) (routes []route) {
	s, patterns := parse(t, dir), securitytest.Routes(t, filepath.Join(root, dir))
	for _, f := range find[*ast.FuncDecl](s.files...) {
		for _, call := range find[*ast.CallExpr](f) {
			i := slices.IndexFunc(call.Args, func(e ast.Expr) bool { return slices.Contains(patterns, literal(e)) })
			if i < 0 {
				continue
			}
			r := route{description: s.commentAbove(call), byCaller: strings.Contains(types.ExprString(call), "byCaller(")}
			r.method, r.path, _ = strings.Cut(literal(call.Args[i]), " ")
			if m := sectionComment.FindStringSubmatch(firstParagraph(f.Doc)); m != nil {
				r.section = capitalize(m[1])
			}
			if r.path != "/pd/api/" { // it rejects the paths that have no route
				assert.NotEmpty(t, r.description, "%s: describe %s %s in a comment above it", dir, r.method, r.path)
				routes = append(routes, r)
			}
		}
	}
	return routes
}

// role asks the guard of the HTTP ports whether a route needs an administrator. The routes that
// read keys or permissions check that themselves.
func (r route) role() string {
	tls, response := security.TLS{CAPath: "ca.pem"}, httptest.NewRecorder()
	guard.HTTP(&tls, http.NotFoundHandler()).ServeHTTP(response, httptest.NewRequest(r.method, "http://localhost"+r.path, nil))
	if response.Code == http.StatusForbidden || strings.Contains(r.path+"/", "/flotilla/keys/") || strings.Contains(r.path, "/flotilla/access") {
		return guard.Admin.String()
	}
	return guard.Anyone.String()
}

func (p *page) routes(routes []route) {
	var rows [][]string
	for _, r := range routes {
		if r.byCaller {
			r.description += " The response [depends on the caller](#responses-that-depend-on-the-caller)."
		}
		rows = append(rows, []string{code(r.method + " " + r.path), r.role(), r.description})
	}
	p.table([]string{"Method and path", "Role", "What it does"}, rows)
}

func TestHTTP(t *testing.T) {
	t.Parallel()
	var own []string
	for _, path := range parse(t, "scheduler/server").stringsOf(t, "ownRoutes") {
		own = append(own, code(path))
	}
	p := newPage("HTTP routes")
	p.prose(httpIntroduction)
	p.printf("## Every status port")
	p.routes(routesOf(t, sharedRoutes))
	p.printf("## Store")
	p.prose("A store serves these routes on its status port. [Configuration](configuration.md#store) names the keys that ´POST /config´ accepts.")
	p.routes(routesOf(t, storeRoutes))
	p.printf("## Scheduler")
	p.prose(schedulerIntroduction, strings.Join(own, ", "))
	for routes := routesOf(t, schedulerRoutes); len(routes) > 0; {
		n := 1
		for n < len(routes) && routes[n].section == routes[0].section {
			n++
		}
		assert.NotEmpty(t, routes[0].section, "add %s in a function whose comment ends with %q", routes[0].path, sectionComment)
		p.printf("### %s", routes[0].section)
		p.routes(routes[:n])
		routes = routes[n:]
	}
	p.prose(callerSection)
	p.check(t, "http.md")
}

// These routes were released with responses that depend on the caller. The list must not grow.
func TestNoNewRouteInspectsTheCaller(t *testing.T) {
	t.Parallel()
	var found []string
	for _, r := range routesOf(t, schedulerRoutes) {
		if r.byCaller {
			found = append(found, r.method+" "+strings.TrimPrefix(r.path, "/pd/api/v1/"))
		}
	}
	require.ElementsMatch(t, []string{
		"GET stores", "GET stores/check", "GET labels/stores", "GET store/{id}", "DELETE store/{id}",
		"POST store/{id}/state", "POST store/{id}/label", "DELETE store/{id}/label",
	}, found, "a new route must respond in the same way to every program: give it a parameter instead")

	// Only byCaller may read the headers that name the calling program.
	namesCaller := regexp.MustCompile(`(?i)^(user-?agent|x-caller-id|component)$`)
	for _, dir := range []string{sharedRoutes, storeRoutes, schedulerRoutes, "scheduler/server", "kv/node"} {
		s := parse(t, dir)
		for _, f := range find[*ast.FuncDecl](s.files...) {
			if dir == schedulerRoutes && f.Name.Name == "byCaller" {
				continue
			}
			for _, e := range find[ast.Expr](f) {
				var name string
				switch e := e.(type) {
				case *ast.SelectorExpr:
					name = e.Sel.Name
				case *ast.IndexExpr:
					name = literal(e.Index)
				case *ast.CallExpr:
					if n := len(e.Args); n > 0 {
						name = literal(e.Args[n-1])
					}
				}
				if namesCaller.MatchString(name) {
					t.Errorf("%s reads %s: a response must not depend on the calling program", s.positions.Position(e.Pos()), name)
				}
			}
		}
	}
}

const httpIntroduction = `
This page lists the HTTP routes of stores and schedulers. Each process serves them on its status port, which
[´server.status-addr´](configuration.md#store) sets for a store and [´status-addr´](configuration.md#scheduler) for a scheduler.

With [TLS](../run/security.md), every request needs a client certificate. The role ´anyone´ admits every certificate that
may connect, and the role ´admin´ only those in ´security.cert-admin-cn´ or ´security.cert-scheduler-cn´. If
´security.cert-admin-cn´ is empty, or without TLS, every caller is an administrator. While permissions are on,
clients cannot read the events or the routes under ´/debug/´.

A request that changes something is rejected with status 403 if it comes from a web page of another origin. On a loopback address
without TLS, a browser must also call the port by ´localhost´ or by a loopback address. On other addresses without
TLS, it must use an IP address or a configured name. Other programs are not affected.
`

const schedulerIntroduction = `
A scheduler serves the routes under ´/pd/api´ on its status port and on its client port, and the others only on its status port.
Paths and fields are those of PD, except under ´/pd/api/v1/flotilla´; [the differences](../../proto/COMPATIBILITY.md#pds-http-api)
are listed. The Go package [scheduler/admin](../../scheduler/admin/doc.go) has a client and the types of all bodies.

You can send a request to any member. It forwards the routes under ´/pd/api´ to the leader, except for these:
%s.

Bodies are JSON, and responses show keys in hexadecimal. A rejected request gets the body ´{"error": "..."}´ and one of the
[statuses for errors](errors.md).
`

const callerSection = `
## Responses that depend on the caller

The routes marked above return a store's ´labels´ as a list to PD's tools, and as an object to all other programs. No other route
depends on the caller.

A request counts as one of **PD's tools** if it has the header ´X-Caller-ID´ or ´Component´, as those of ´pd-ctl´ do. To get the
same response with curl, add ´-H 'X-Caller-ID: curl'´.
`
