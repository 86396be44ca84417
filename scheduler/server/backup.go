package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/backupreport"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// reportBackup records a backup that has succeeded. Its time is compared with a new timestamp,
// because timestamps may be ahead of this member's clock.
func (s *Server) reportBackup(ctx context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	if backupreport.IsWithdrawal(req.XXX_unrecognized) {
		err := t.backups.Withdraw(ctx, backupreport.Of(req.XXX_unrecognized))
		return &pdpb.GetClusterConfigResponse{Header: s.header()}, callError(err)
	}

	now, err := t.timestamp(ctx)
	if err == nil {
		err = t.backups.Add(ctx, backupreport.Of(req.XXX_unrecognized), safepoint.Time(now), s.env.Now())
	}
	if errors.Is(err, errInvalidBackupReport) {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return &pdpb.GetClusterConfigResponse{Header: s.header()}, callError(err)
}
