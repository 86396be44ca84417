package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// raiseLevel returns the level in force, for a store that needs the wanted one.
func (s *Server) raiseLevel(ctx context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	if err := t.cluster.RaiseLevel(ctx, kind.LevelOf(req.XXX_unrecognized)); err != nil {
		header, err := s.refusal(err)
		return &pdpb.GetClusterConfigResponse{Header: header}, err
	}
	return &pdpb.GetClusterConfigResponse{Header: s.header(), Cluster: t.cluster.Meta()}, nil
}

// becomeUpgraded makes releases below feature level 2 refuse the data directory.
func (s *Server) becomeUpgraded() error { return s.raiseFormat(formatUpgraded) }

// noteLevel marks the directory of a member that need not lead. Every stored level is at least 2.
func (s *Server) noteLevel(*storage.Item) (final bool, err error) { return true, s.becomeUpgraded() }
