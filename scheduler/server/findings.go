package server

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/access"
	"github.com/flotillakv/flotilla/scheduler/internal/inspector"
)

func (s *Server) newInspector(t *term) *inspector.Inspector {
	return inspector.New(inspector.Options{
		Cluster: t.cluster, Coordinator: t.coordinator, GC: t.gc, Inventory: t.inventory, Backups: t.backups.Show, Health: t.health.report,
		Catalog: t.catalog, Self: s.member.ID(), Vitals: s.vitals, Members: s.member.List, Ask: t.clocks.askMember, Env: s.env,
		Callers: access.Callers{Port: s.access}, ExpiringUsers: s.access.Expiring, FollowUsers: s.newAccessService().FollowMembers,
		TimestampsAhead: t.oracle.Ahead, LeaderAhead: t.clocks.ownAhead, BackupChecks: t.checks.show, Standby: t.standby.Show,
		Unsecured: func() []uint64 { return access.UnsecuredStores(t.catalog) },
	})
}

func (s *Server) vitals(now time.Time) extpb.Vitals {
	v := extpb.VitalsAt(now, s.expiry)
	v.Unsecured = s.access.Unsecured()
	return v
}

// inspector returns nil if this member does not lead.
func (s *Server) inspector() *inspector.Inspector {
	if t := s.term.Load(); t != nil && t.valid() {
		return t.inspector
	}
	return nil
}

// findings returns nil if this member does not lead.
func (s *Server) findings(ctx context.Context) *admin.Findings {
	if in := s.inspector(); in != nil {
		return in.Findings(ctx)
	}
	return nil
}

// gateways returns nil if this member does not lead.
func (s *Server) gateways() *admin.Gateways {
	if in := s.inspector(); in != nil {
		return in.Gateways()
	}
	return nil
}

// usage returns nil if this member does not lead.
func (s *Server) usage(visible func(user string) bool) *admin.Usage {
	if in := s.inspector(); in != nil {
		return in.Usage(visible)
	}
	return nil
}

func (s *Server) forgetGateway(address string) {
	if in := s.inspector(); in != nil {
		in.ForgetGateway(address)
	}
}
