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

// Report is one call to the scheduler.
//
//sumtype:decl
type Report interface{ isReport() }

// RegionReport is a region heartbeat.
type RegionReport struct{ Request *pdpb.RegionHeartbeatRequest }

// StoreReport is a store heartbeat.
type StoreReport struct{ Stats *pdpb.StoreStats }

// SplitReport lists the regions that a split has made, from left to right.
type SplitReport struct{ Parts []*metapb.Region }

// Find asks for what the scheduler knows of a region. Found is told, unless it cannot
// be asked.
type Find struct {
	Region uint64
	Found  func(r *metapb.Region, leader *metapb.Peer)
}

func (RegionReport) isReport() {}
func (StoreReport) isReport()  {}
func (SplitReport) isReport()  {}
func (Find) isReport()         {}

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
		switch r := r.(type) {
		case RegionReport:
			if err := s.RegionHeartbeat(ctx, r.Request); err != nil && ctx.Err() == nil {
				logger.Warn("region heartbeat failed", "region", r.Request.GetRegion().GetId(), "err", err)
			}
		case SplitReport:
			if err := s.ReportBatchSplit(ctx, r.Parts); err != nil && ctx.Err() == nil {
				logger.Warn("report of a split failed", "region", r.Parts[0].GetId(), "err", err)
			}
		case Find:
			found, leader, err := s.GetRegionByID(ctx, r.Region)
			if err == nil {
				r.Found(found, leader)
			} else if ctx.Err() == nil {
				logger.Warn("the scheduler could not be asked for a region", "region", r.Region, "err", err)
			}
		case StoreReport:
			if err := s.StoreHeartbeat(ctx, r.Stats); err != nil && ctx.Err() == nil {
				logger.Warn("store heartbeat failed", "err", err)
			}
		}
	})
}
