package server

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// kindService is the one service that is ours and not PD's.
var kindService = grpc.ServiceDesc{
	ServiceName: kind.Service,
	HandlerType: (*any)(nil),
	Methods:     []grpc.MethodDesc{{MethodName: kind.Method, Handler: handleDecideKind}},
}

func handleDecideKind(srv any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
	request := new(pdpb.GetClusterConfigRequest)
	if err := decode(request); err != nil {
		return nil, err
	}
	info := &grpc.UnaryServerInfo{Server: srv, FullMethod: kind.DecideKind}
	return intercept(ctx, request, info, func(ctx context.Context, request any) (any, error) {
		return srv.(*Server).decideKind(ctx, request.(*pdpb.GetClusterConfigRequest))
	})
}

// decideKind returns the cluster's kind of data, for the first write of the wanted kind.
func (s *Server) decideKind(ctx context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	before := t.cluster.Kind()
	now, err := t.cluster.DecideKind(ctx, kind.Of(req.XXX_unrecognized))
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.GetClusterConfigResponse{Header: header}, err
	}
	if now != before {
		s.log.Info("cluster kind decided by the first write", "kind", now)
	}
	return &pdpb.GetClusterConfigResponse{Header: s.header(), Cluster: t.cluster.Meta()}, nil
}

// becomeTransactional makes releases without transactions refuse the data directory.
func (s *Server) becomeTransactional() error {
	err := s.dir.raiseFormat(formatTransactional)
	if err != nil {
		s.fail(err)
	}
	return err
}

// followKind calls becomeTransactional on followers too, once the cluster is transactional.
func (s *Server) followKind() {
	for s.ctx.Err() == nil {
		err := s.awaitKind()
		if err == nil || s.ctx.Err() != nil {
			return
		}
		s.log.Warn("the cluster's kind is not known, trying again", "err", err)
		_ = s.env.Sleep(s.ctx, time.Second)
	}
}

func (s *Server) awaitKind() error {
	for {
		item, err := s.kv.Get(s.ctx, storage.KindPath)
		if err != nil {
			return err
		}
		var revision int64
		if item != nil {
			revision = item.Revision
			switch kind.Kind(item.Value) {
			case kind.Transactional:
				return s.becomeTransactional()
			case kind.Raw:
				return nil
			case kind.Undecided:
			default:
				return errors.Errorf("%q is not a kind of data", item.Value)
			}
		}
		if err := s.kv.AwaitChange(s.ctx, storage.KindPath, revision); err != nil {
			return err
		}
	}
}
