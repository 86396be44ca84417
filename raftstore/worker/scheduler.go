package worker

import (
	"context"
	"log/slog"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/raftstore/loop"
)

// Scheduler is a store's client of the scheduler. The implementation adds headers and the
// facts that only the process knows, such as the disk's capacity.
type Scheduler interface {
	RegionHeartbeat(ctx context.Context, r *pdpb.RegionHeartbeatRequest) error
	StoreHeartbeat(ctx context.Context, s *pdpb.StoreStats) error

	// AskBatchSplit allocates ids for count regions to be split off r, and for their peers.
	AskBatchSplit(ctx context.Context, r *metapb.Region, count uint32) ([]*pdpb.SplitID, error)
	// ReportBatchSplit reports the regions that a split has made, from left to right.
	ReportBatchSplit(ctx context.Context, parts []*metapb.Region) error

	// GetRegionByID returns a region and its leader. Either is nil if the scheduler does not know it.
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

// Find looks up a region at the scheduler. Found receives the result, unless the call fails.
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

// NewReporter returns a worker that sends reports to s, one at a time. It drops a report
// that fails, because the next one supersedes it.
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
				logger.Warn("region lookup at the scheduler failed", "region", r.Region, "err", err)
			}
		case StoreReport:
			if err := s.StoreHeartbeat(ctx, r.Stats); err != nil && ctx.Err() == nil {
				logger.Warn("store heartbeat failed", "err", err)
			}
		}
	})
}
