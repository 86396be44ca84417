package server

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/internal/standby"
)

func (s *Server) newStandbyService(t *term) *standby.Service {
	return standby.New(standby.Options{
		Cluster: s.ClusterID(), Keeper: t.catalog, Recoveries: t.recoveries, Start: t.startCheck,
		Timestamp: t.timestamp, IsServer: s.access.IsServer, Env: s.env,
		EndHistory: func(ctx context.Context) error {
			_, err := t.gc.Change(ctx, func(state *safepoint.State, now uint64) error { return state.AdvanceBoth(now, now) })
			return err
		},
	})
}

func (s *Server) roleMetrics() prometheus.Collector {
	return standby.Metrics(ofTerm(s, func(t *term) *standby.Service { return t.standby }))
}

var errRoleNotLeading = errcode.New(errcode.Unavailable, phrase.NotLeader)

func (s *Server) showRole() (*admin.Standby, error) {
	t := s.term.Load()
	if t == nil || !t.valid() {
		return nil, errRoleNotLeading
	}
	return t.standby.Show()
}

func (s *Server) changeRole(ctx context.Context, decode func(request any) error) (any, error) {
	t := s.term.Load()
	if t == nil || !t.valid() {
		return nil, errRoleNotLeading
	}
	return t.standby.Do(ctx, decode)
}
