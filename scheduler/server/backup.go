package server

import (
	"context"
	"encoding/json"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// ReportBackup records a backup that has succeeded, or the result of a check. A backup's time is
// compared with a new timestamp, because timestamps may be ahead of this member's clock.
func (s schedulerService) ReportBackup(ctx context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}

	if args := extpb.GetClusterConfigRequest(req); args.HasBackupCheck() {
		return s.backupResponse(t.checks.add(ctx, args.BackupCheck(), s.clusterEnv().Now()))
	}

	report := extpb.GetClusterConfigRequest(req).BackupReport()
	if extpb.GetClusterConfigRequest(req).BackupWithdrawn() {
		err := t.backups.Withdraw(ctx, report)
		if err == nil {
			err = t.backups.list(report.Partial).withdraw(ctx, report.ID)
		}
		return &pdpb.GetClusterConfigResponse{Header: s.header()}, callError(err)
	}

	// The stores cannot tell such a job from other readers, but the job prints this error.
	if extpb.GetClusterConfigRequest(req).Level() < feature.Floor {
		return nil, status.Error(codes.InvalidArgument,
			"this program is older than 0.6.0, and may leave out some of the cluster's data: "+
				"upgrade the program, and create a new full backup")
	}

	t.backupJobs.note(report.Partial, feature.CompressedEtcd.In(extpb.GetClusterConfigRequest(req).Level()))

	var details extpb.BackupDetails
	_ = json.Unmarshal(extpb.GetClusterConfigRequest(req).BackupDetails(), &details) // the list rejects invalid ones

	now, err := t.timestamp(ctx)
	if err == nil {
		err = t.backups.Add(ctx, report, details.Changes, safepoint.Time(now), s.clusterEnv().Now())
	}
	if err == nil {
		err = t.backups.list(report.Partial).add(ctx, report, extpb.GetClusterConfigRequest(req).BackupDetails())
	}
	return s.backupResponse(err)
}

func (s schedulerService) backupResponse(err error) (*pdpb.GetClusterConfigResponse, error) {
	if errors.Is(err, errInvalidBackupReport) {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return &pdpb.GetClusterConfigResponse{Header: s.header()}, callError(err)
}

// listBackups returns nil if this member does not lead.
func (s *Server) listBackups(ctx context.Context) (*admin.Backups, error) {
	t := s.term.Load()
	if t == nil || !t.valid() {
		return nil, nil
	}

	last := t.backups.Show(s.clusterEnv().Now())
	whole, err := t.backups.list(false).show(ctx, last.Whole)
	if err != nil {
		return nil, err
	}
	partial, err := t.backups.list(true).show(ctx, last.Partial)
	return &admin.Backups{Whole: whole, Partial: partial, Checks: t.checks.show()}, err
}
