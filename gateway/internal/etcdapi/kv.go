package etcdapi

import (
	"cmp"
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

// kvService implements etcd's service KV.
type kvService struct {
	pb.UnimplementedKVServer
	*dataServices
}

func (s kvService) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if err := checkRange(r); err != nil {
		return nil, err
	}
	return callStore(ctx, s.dataServices, r, (*etcdstore.Store).Range)
}

func (s kvService) RangeStream(r *pb.RangeRequest, stream pb.KV_RangeStreamServer) error {
	if err := checkRangeStream(r); err != nil {
		return err
	}
	store, err := s.storeFor(stream.Context())
	if err != nil {
		return err
	}

	release, err := s.backend.holdList(stream.Context())
	if err != nil {
		return err
	}
	defer release()

	ctx, admitted := stream.Context(), callOf(stream.Context()).admitted
	ctx = etcdstore.WithHold(ctx, func(total int) error {
		if admitted.TryTurn(total) == nil {
			return nil
		}
		return admitted.AwaitTurn(stream.Context())
	})

	send := func(part *pb.RangeResponse) error {
		admitted.EndTurn()
		if part.Header != nil {
			s.completeHeader(part.Header)
		}
		return stream.Send(&pb.RangeStreamResponse{RangeResponse: part})
	}
	if r.SortTarget != pb.RangeRequest_KEY {
		return streamSorted(ctx, store, r, send)
	}
	return store.RangeStream(ctx, r, send)
}

func (s kvService) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	if err := cmp.Or(checkPut(r), s.backend.limits().checkWriteSize(r), s.backend.checkSpace()); err != nil {
		return nil, err
	}
	return callStore(ctx, s.dataServices, r, (*etcdstore.Store).Put)
}

func (s kvService) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	if err := cmp.Or(checkKey(r.Key), s.backend.limits().checkWriteSize(r)); err != nil {
		return nil, err
	}
	return callStore(ctx, s.dataServices, r, (*etcdstore.Store).DeleteRange)
}

func (s kvService) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if err := s.backend.limits().checkTxn(r); err != nil {
		return nil, err
	}
	if mayPut(r) {
		if err := s.backend.checkSpace(); err != nil {
			return nil, err
		}
	}
	return callStore(ctx, s.dataServices, r, (*etcdstore.Store).Txn)
}

func (s kvService) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	return callStore(ctx, s.dataServices, r, (*etcdstore.Store).Compact)
}

// mayPut reports whether any branch of the transaction has a put.
func mayPut(r *pb.TxnRequest) bool {
	puts := func(op *pb.RequestOp) bool { return op.GetRequestPut() != nil || mayPut(op.GetRequestTxn()) }
	return slices.ContainsFunc(r.GetSuccess(), puts) || slices.ContainsFunc(r.GetFailure(), puts)
}
