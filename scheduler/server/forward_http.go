package server

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pkg/errors"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/access"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

const (
	// redirector names the member that has forwarded a request, as in PD.
	redirector = "PD-Redirector"

	// leaderPatience is how long a request waits for a leader. It covers a transfer.
	leaderPatience = time.Second
)

// ownRoutes are the routes of PD's API that every member answers itself.
var ownRoutes = []string{"members", "leader", "health", "version", "ping", "admin/log", "flotilla/keys", "flotilla/keys/detail", "flotilla/keys/etcd", "flotilla/access/member", "flotilla/members/survey"}

// forwarding passes the requests for PD's API to the leader, and all others to local. The leader
// sees this member's certificate, so the port must have checked the caller's (guard.HTTP).
func (s *Server) forwarding(local http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route := strings.TrimPrefix(r.URL.Path, "/pd/api/v1/")
		own := slices.Contains(ownRoutes, route)
		if own {
			r.Header.Del(admin.MinRevisionHeader) // these routes show nothing that has a revision
		}
		if own || s.config.single() || !strings.HasPrefix(r.URL.Path, "/pd/api/") {
			local.ServeHTTP(w, r)
			return
		}
		leader, err := s.awaitLeader(r)
		switch {
		case err == nil && leader == nil:
			local.ServeHTTP(w, r)
		case err == nil && strings.HasPrefix(route, "flotilla/topology"):
			err = s.forward(r.Context(), &s.relayed, maxRelayed, func(ctx context.Context) error { return s.proxyWatch(ctx, leader, w, r) })
		case err == nil:
			events.Skip(r.Context()) // the leader records it
			ctx, cancel := context.WithTimeout(r.Context(), forwardTimeout)
			defer cancel()
			err = s.forward(ctx, &s.forwarded, maxForwarded, func(ctx context.Context) error { return s.proxy(ctx, leader, w, r) })
		}
		if err != nil {
			replyJSON(w, http.StatusServiceUnavailable, admin.Error{Message: status.Convert(err).Message()})
		}
	})
}

func replyJSON(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if code != http.StatusOK {
		w.Header().Set(errcode.Header, errcode.FromHTTPStatus(code))
	}
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(v) // or the caller has gone
}

// awaitLeader returns the URL to which a request goes, or nil if this member leads.
func (s *Server) awaitLeader(r *http.Request) (*url.URL, error) {
	ctx, cancel := context.WithTimeout(r.Context(), leaderPatience)
	defer cancel()
	for !s.Leading() {
		members, err := s.members()
		switch {
		case err != nil:
		case members.Leader.MemberId == s.member.ID():
			return nil, nil
		case r.Header.Get(redirector) != "":
			return nil, errors.Errorf("member %s does not lead, and the request was forwarded once already", s.config.Name)
		default:
			return url.Parse(members.Leader.ClientUrls[0])
		}
		if s.env.Sleep(ctx, 10*time.Millisecond) != nil {
			return nil, s.member.NoMajority()
		}
	}
	return nil, nil
}

// proxyWatch relays a watch of the topology, which has no time limit. It ends when another member
// leads, because a leader that is paused or cut off does not end it.
func (s *Server) proxyWatch(ctx context.Context, leader *url.URL, w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		for s.env.Sleep(ctx, leaderPatience) == nil {
			if members, err := s.members(); err != nil || member.Authority(members.Leader.ClientUrls[0]) != leader.Host {
				return
			}
		}
	}()
	return s.proxy(ctx, leader, w, r)
}

// proxy relays a request. It has written nothing if it returns an error.
func (s *Server) proxy(ctx context.Context, leader *url.URL, w http.ResponseWriter, r *http.Request) (failed error) {
	(&httputil.ReverseProxy{
		Transport: s.peers.web.Transport,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(leader)
			p.Out.Header.Set(redirector, s.config.Name)
			access.ForwardRequest(p.Out)
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) {
			failed = errors.Wrapf(err, "the leader at %s does not answer", leader.Host)
		},
		ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}).ServeHTTP(w, r.WithContext(ctx))
	return failed
}
