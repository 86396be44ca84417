package webconsole

import (
	"crypto/rand"
	"crypto/subtle"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/security/guard"
)

const cookieName = "flotilla-console"

// session admits one browser. That browser must know both a secret path prefix and a cookie.
//
// A cookie alone is not enough, because a browser sends it to every port of the host, and so to any
// other local web server that the user visits. The cookie's path, the secret prefix, prevents that.
// The prefix alone is not enough, because it shows in the address bar and thus in screenshots.
type session struct {
	token  string // of the link
	prefix string
	cookie string
	opened atomic.Bool
}

func newSession() *session {
	return &session{token: rand.Text(), prefix: rand.Text(), cookie: rand.Text()}
}

// link returns the path that opens the session.
func (s *session) link() string { return "/open?token=" + s.token }

// guard passes the session's requests for the page and the API to next, without the prefix.
func (s *session) guard(next http.Handler) http.Handler {
	inside := http.StripPrefix("/"+s.prefix, next)
	admit := func(w http.ResponseWriter, r *http.Request) {
		cookie, err := r.Cookie(cookieName)
		if err != nil || !equal(r.PathValue("prefix"), s.prefix) || !equal(cookie.Value, s.cookie) {
			noSession(w, r)
			return
		}
		inside.ServeHTTP(w, r)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /open", s.open)
	mux.HandleFunc("/{prefix}/console/{file...}", admit)
	mux.HandleFunc("/{prefix}/pd/api/{route...}", admit)
	mux.HandleFunc("/", noSession)
	return guard.Origin(mux)
}

// open exchanges the link for the session.
func (s *session) open(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Referrer-Policy", "no-referrer")
	switch {
	case !equal(r.URL.Query().Get("token"), s.token):
		noSession(w, r)
	case r.Method == http.MethodHead || strings.Contains(r.Header.Get("Sec-Purpose"), "prefetch"):
		w.WriteHeader(http.StatusServiceUnavailable) // a browser that loads ahead must not use the link up
	case s.opened.Swap(true):
		forbid(w, "This link works once, and it has been used. Continue in the browser that opened it, "+
			"or stop flotilla console and start it again for a new link. If you did not open it, stop flotilla console now.")
	default:
		http.SetCookie(w, &http.Cookie{Name: cookieName, Value: s.cookie, Path: "/" + s.prefix + "/", HttpOnly: true, SameSite: http.SameSiteLaxMode})
		http.Redirect(w, r, "/"+s.prefix+"/console/", http.StatusSeeOther)
	}
}

func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

func noSession(w http.ResponseWriter, _ *http.Request) {
	forbid(w, "Open the link that flotilla console has printed. To get a new one, stop flotilla console and start it again.")
}

// forbid responds with a sentence, for a person who looks at the browser's window.
func forbid(w http.ResponseWriter, why string) {
	w.Header().Set(errcode.Header, errcode.PermissionDenied)
	http.Error(w, why, http.StatusForbidden)
}
