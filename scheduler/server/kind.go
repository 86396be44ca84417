package server

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// schedulerService is the service of scheduler.proto.
type schedulerService struct {
	schedulerpb.UnimplementedSchedulerServer
	*Server
}

// DecideKind returns the cluster's kind of data, for the first write of the wanted kind.
func (s schedulerService) DecideKind(ctx context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	before := t.cluster.Kind()
	now, err := t.cluster.DecideKind(ctx, kind.Kind(extpb.GetClusterConfigRequest(req).Kind()))
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.GetClusterConfigResponse{Header: header}, err
	}
	if now != before {
		s.log.Info("cluster kind decided by the first write", "kind", now)
	}
	return &pdpb.GetClusterConfigResponse{Header: s.header(), Cluster: t.cluster.Meta()}, nil
}

// follow passes the values of a key to note, until note reports a final one or the member closes.
func (s *Server) follow(key string, note func(*storage.Item) (final bool, err error)) {
	for s.ctx.Err() == nil {
		err := s.awaitFinal(key, note)
		if err == nil || s.ctx.Err() != nil {
			return
		}
		s.log.Warn("the cluster's level or settings are not known, trying again", "path", key, "err", err)
		_ = s.env.Sleep(s.ctx, time.Second)
	}
}

func (s *Server) awaitFinal(key string, note func(*storage.Item) (final bool, err error)) error {
	for {
		item, err := s.member.KV().Get(s.ctx, key)
		if err != nil {
			return err
		}
		var revision int64
		if item != nil {
			revision = item.Revision
			if final, err := note(item); final || err != nil {
				return err
			}
		}
		if _, err := s.member.KV().AwaitChange(s.ctx, key, revision); err != nil {
			return err
		}
	}
}
