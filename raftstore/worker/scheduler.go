package worker

import (
	"context"
	"log/slog"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/raftstore/loop"
)

// Scheduler is what a store tells the other tower. Headers, and what only the
// process knows (capacity of its disk, for one), are filled in behind it.
type Scheduler interface {
	RegionHeartbeat(ctx context.Context, r *pdpb.RegionHeartbeatRequest) error
	StoreHeartbeat(ctx context.Context, s *pdpb.StoreStats) error

	// AskBatchSplit asks for ids for so many new regions that are split off one, and
	// for their peers.
	AskBatchSplit(ctx context.Context, r *metapb.Region, count uint32) ([]*pdpb.SplitID, error)
	// ReportBatchSplit tells of the regions that a split has made, from left to right.
	ReportBatchSplit(ctx context.Context, parts []*metapb.Region) error

	// GetRegionByID is a region as the scheduler knows it, nil if it does not, and its
	// leader, nil if that is not known.
	GetRegionByID(ctx context.Context, id uint64) (r *metapb.Region, leader *metapb.Peer, err error)
}

// Report is one thing to tell, or to ask: a region, the store, the parts of a split.
type Report struct {
	Region *pdpb.RegionHeartbeatRequest
	Store  *pdpb.StoreStats
	Split  []*metapb.Region
	Find   *Find
}

// Find asks for what the scheduler knows of a region. Found is told, unless it cannot
// be asked.
type Find struct {
	Region uint64
	Found  func(r *metapb.Region, leader *metapb.Peer)
}

// reportTimeout bounds one call, so that a scheduler that hangs costs reports
// and nothing else.
const reportTimeout = 3 * time.Second

// queuedReports is room for one report of every region of a large store.
const queuedReports = 1 << 16

// NewReporter tells s, one report after another. A report that fails is dropped:
// the next one says more.
func NewReporter(s Scheduler, logger *slog.Logger) *loop.Worker[Report] {
	return loop.NewWorker(queuedReports, func(ctx context.Context, r Report) {
		ctx, cancel := context.WithTimeout(ctx, reportTimeout)
		defer cancel()
		if r.Region != nil {
			if err := s.RegionHeartbeat(ctx, r.Region); err != nil && ctx.Err() == nil {
				logger.Warn("region heartbeat failed", "region", r.Region.GetRegion().GetId(), "err", err)
			}
		}
		if r.Split != nil {
			if err := s.ReportBatchSplit(ctx, r.Split); err != nil && ctx.Err() == nil {
				logger.Warn("report of a split failed", "region", r.Split[0].GetId(), "err", err)
			}
		}
		if f := r.Find; f != nil {
			found, leader, err := s.GetRegionByID(ctx, f.Region)
			if err == nil {
				f.Found(found, leader)
			} else if ctx.Err() == nil {
				logger.Warn("the scheduler could not be asked for a region", "region", f.Region, "err", err)
			}
		}
		if r.Store != nil {
			if err := s.StoreHeartbeat(ctx, r.Store); err != nil && ctx.Err() == nil {
				logger.Warn("store heartbeat failed", "err", err)
			}
		}
	})
}
