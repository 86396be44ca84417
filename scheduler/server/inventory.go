package server

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/internal/inventory"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

// comparedKeys begin the keys that should be the same on all schedulers.
var comparedKeys = slices.Concat(clusterconfig.RoleKeys, []string{
	"replication.", "schedule.", "gc.", "console.", "quota-backend-bytes",
})

// ownRecord describes this member.
func (s *Server) ownRecord() inventory.Scheduler {
	return inventory.Scheduler{
		Name: s.config.Name, StatusAddr: s.advertisedStatusAddr(),
		Config: clusterconfig.Select(s.config, comparedKeys...), MovedMembers: s.config.MovedMembers != "",
	}
}

// advertisedStatusAddr returns where other machines reach the status port, or "" if it is disabled.
func (s *Server) advertisedStatusAddr() string {
	named := s.config.StatusAddr
	if named == "" {
		return ""
	}
	if network.IsWildcard(named) {
		named = member.Authority(s.clientURL)
	}

	host, _, _ := net.SplitHostPort(named) // Validate has passed
	_, port, _ := net.SplitHostPort(s.StatusAddr())
	return net.JoinHostPort(host, port)
}

// recordSelf runs in the background, because a member must also start while its database is full.
func (s *Server) recordSelf() {
	_ = s.member.Retry("this member's configuration is not recorded", func(ctx context.Context) error {
		return s.ownRecord().Record(ctx, s.member.KV(), s.member.ID())
	}) // it fails only when the member ends
}

func (s *Server) openInventory(ctx context.Context, t *term) (*inventory.Inventory, error) {
	o := inventory.Options{
		KV: t.kv, SelfID: s.member.ID(), Self: s.ownRecord(), Members: s.member.List, Stores: t.cluster.Stores,
		Stored: t.storedValues, Env: s.env, Logger: s.log,
	}
	if p := t.gc.Points(); p.Txn != 0 {
		o.LastLife = min(safepoint.Time(p.LastRound).Sub(safepoint.Time(p.Txn)).Round(time.Second), MaxGCLifeTime)
	}
	return inventory.Open(ctx, o)
}

// metricsAddrs returns nil if this member does not lead.
func (s *Server) metricsAddrs() map[string][]string {
	if t := s.term.Load(); t != nil && t.valid() {
		return t.inventory.MetricsAddrs()
	}
	return nil
}
