package webconsole

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptrace"
	"net/http/httputil"
	"sync/atomic"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

const (
	// maxBodyBytes is the API's limit for a request. The body is kept for a second attempt.
	maxBodyBytes = 1 << 20

	infoPath = "/console/info"
)

// silent drops what the reverse proxy logs, such as each stream that has ended.
var silent = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)

// proxy passes requests to the member in use.
type proxy struct {
	members *members
	flags   string // the user's, for the command lines that the page shows
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	if err != nil {
		fail(w, errcode.New(errcode.InvalidRequest, "the request's body cannot be read: "+err.Error()))
		return
	}
	to := p.members.current()
	sent, err := p.relay(w, r, body, to)
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if err != nil && (reads || !sent) && p.members.check(r.Context(), to) == nil {
		to = p.members.current()
		sent, err = p.relay(w, r, body, to)
	}
	switch {
	case err == nil:
	case sent && !reads:
		fail(w, errcode.New(errcode.Unavailable, fmt.Sprintf("the scheduler at %s did not respond, and may have made the change: check before you repeat it (%v)", to.addr, err)))
	default:
		fail(w, errcode.New(errcode.Unavailable, fmt.Sprintf("no scheduler responds: check them with flotilla member list (%s: %v)", to.addr, err)))
	}
}

// relay passes a request to one member. If it fails, it has written nothing to w, and sent reports
// whether the member may have received the request.
func (p *proxy) relay(w http.ResponseWriter, r *http.Request, body []byte, to *member) (sent bool, failed error) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(to.ctx, cancel)()
	var connected atomic.Bool
	r = r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}))
	r.Body, r.ContentLength, r.TransferEncoding = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
	(&httputil.ReverseProxy{
		Transport: p.members.client.Transport,
		Rewrite: func(pr *httputil.ProxyRequest) {
			pr.Out.URL.Scheme, pr.Out.URL.Host, pr.Out.Host = p.members.scheme, to.addr, ""
			for _, name := range []string{"Cookie", "Referer", "Authorization", "Upgrade"} { // the session stays on this machine
				pr.Out.Header.Del(name)
			}
		},
		ModifyResponse: p.modify,
		ErrorHandler:   func(_ http.ResponseWriter, _ *http.Request, err error) { failed = err },
		ErrorLog:       silent,
	}).ServeHTTP(w, r)
	return connected.Load(), failed
}

// modify puts the user's flags into the response of /console/info.
func (p *proxy) modify(resp *http.Response) error {
	if resp.Request.URL.Path != infoPath || resp.Request.Method != http.MethodGet || resp.StatusCode != http.StatusOK {
		return nil
	}
	var info map[string]any
	err := json.NewDecoder(io.LimitReader(resp.Body, maxBodyBytes)).Decode(&info)
	if err := errors.Join(err, resp.Body.Close()); err != nil || info == nil {
		return errors.Join(errors.New("the response is not a JSON object"), err)
	}
	info["flags"] = p.flags
	text, err := json.Marshal(info)
	resp.Body, resp.ContentLength = io.NopCloser(bytes.NewReader(text)), int64(len(text))
	resp.Header.Del("Content-Length")
	return err
}

// fail responds with an error, as the API does.
func fail(w http.ResponseWriter, err error) {
	rejection := admin.Error{Message: err.Error(), StatusCode: errcode.HTTPStatus(err)}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set(errcode.Header, rejection.Code())
	w.WriteHeader(rejection.StatusCode)
	_ = json.NewEncoder(w).Encode(rejection) // or the browser has gone
}
