package server

import (
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// A scheduler whose directory is an older copy has forgotten ids that it allocated. It notices that
// when a store reports one, and continues from the time, as after a recovery (see recoveredCounters).
// That also skips the ids that no store has reported yet.
//
// A new peer must differ from the peers of its region, whose report precedes every operator. A new
// region must differ from all regions, so the first splits of a term wait for the stores' reports.

const (
	// Splits wait for at most this long after a term begins, because a store may be down.
	firstReportsTimeout = 2 * time.Second
	firstReportsPoll    = 20 * time.Millisecond

	// No scheduler has allocated an id above this. A faulty report must not use up all ids.
	maxPlausibleID = 1 << 50
)

// skipUsedID makes sure that the term allocates only ids above one that a store has reported.
func (s *Server) skipUsedID(t *term, used uint64) error {
	if used == 0 || used > maxPlausibleID || t.ids.Issued(used) {
		return nil
	}

	if err := t.ids.Skip(t.ctx, max(used, uint64(s.env.Now().UnixMilli()))); err != nil {
		return err
	}
	s.log.Error("a store uses an id that this scheduler has not allocated, so the scheduler's directory is an older copy; "+
		"new ids skip those in use, but later settings and removals of stores are missing: see docs/repair/lost-scheduler.md#recover-the-schedulers", "id", used)
	return nil
}

// highestID returns the highest id of a region and its peers.
func highestID(r *metapb.Region) uint64 {
	highest := r.GetId()
	for _, p := range r.GetPeers() {
		highest = max(highest, p.GetId())
	}
	return highest
}

// awaitFirstReports returns when every store has sent a heartbeat in this term, or they are overdue.
func (t *term) awaitFirstReports(ctx context.Context) error {
	silent := func(s *cluster.Store) bool { return s.Stats == nil && !s.Removed() }
	for time.Now().Before(t.reportsDue) && slices.ContainsFunc(t.cluster.Stores(), silent) {
		if err := env.Real().Sleep(ctx, firstReportsPoll); err != nil {
			return err
		}
	}
	return nil
}
