package server

import (
	"cmp"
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
	"cluster-name", "replication.", "schedule.", "gc.", "console.", "quota-backend-bytes",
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
		Stored: t.storedValues, LastLife: lastLife(t.gc.Points(), t.clocks.agreed.Correct(s.env.Now())), Env: s.env, Logger: s.log,
	}
	return inventory.Open(ctx, o)
}

// lastLife returns how much history the previous leader kept.
func lastLife(p safepoint.Points, now time.Time) time.Duration {
	if p.LastRound == 0 {
		return 0
	}

	end := safepoint.Time(p.LastRound)
	if now.Sub(end) > 24*time.Hour { // its file may have had gc.enable = false
		end = now
	}
	return min(end.Sub(safepoint.Time(cmp.Or(p.Txn, p.LastRound))).Round(time.Second), MaxGCLifeTime)
}

// metricsAddrs returns nil if this member does not lead.
func (s *Server) metricsAddrs() map[string][]string {
	if t := s.term.Load(); t != nil && t.valid() {
		return t.inventory.MetricsAddrs()
	}
	return nil
}
