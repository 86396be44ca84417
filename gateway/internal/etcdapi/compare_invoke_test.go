package etcdapi_test

import (
	"context"
	"errors"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

type response interface {
	proto.Message
	GetHeader() *pb.ResponseHeader
}

// invoke calls the method that takes the request.
func invoke(ctx context.Context, conn *grpc.ClientConn, request proto.Message) (response, error) {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return pb.NewKVClient(conn).Range(ctx, r)
	case *pb.PutRequest:
		return pb.NewKVClient(conn).Put(ctx, r)
	case *pb.DeleteRangeRequest:
		return pb.NewKVClient(conn).DeleteRange(ctx, r)
	case *pb.TxnRequest:
		return pb.NewKVClient(conn).Txn(ctx, r)
	case *pb.CompactionRequest:
		return pb.NewKVClient(conn).Compact(ctx, r)
	case *pb.LeaseGrantRequest:
		return pb.NewLeaseClient(conn).LeaseGrant(ctx, r)
	case *pb.LeaseRevokeRequest:
		return pb.NewLeaseClient(conn).LeaseRevoke(ctx, r)
	case *pb.LeaseTimeToLiveRequest:
		return pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, r)
	case *pb.LeaseLeasesRequest:
		return pb.NewLeaseClient(conn).LeaseLeases(ctx, r)
	case *v3lockpb.LockRequest:
		return v3lockpb.NewLockClient(conn).Lock(ctx, r)
	case *v3lockpb.UnlockRequest:
		return v3lockpb.NewLockClient(conn).Unlock(ctx, r)
	case *v3electionpb.CampaignRequest:
		return v3electionpb.NewElectionClient(conn).Campaign(ctx, r)
	case *v3electionpb.ProclaimRequest:
		return v3electionpb.NewElectionClient(conn).Proclaim(ctx, r)
	case *v3electionpb.LeaderRequest:
		return v3electionpb.NewElectionClient(conn).Leader(ctx, r)
	case *v3electionpb.ResignRequest:
		return v3electionpb.NewElectionClient(conn).Resign(ctx, r)
	case *pb.LeaseKeepAliveRequest:
		return renewOnce(ctx, conn, r)
	default:
		return joinRangeStream(ctx, conn, r.(streamed).RangeRequest)
	}
}

func renewOnce(ctx context.Context, conn *grpc.ClientConn, r *pb.LeaseKeepAliveRequest) (response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
	if err != nil {
		return nil, err
	}
	if err := stream.Send(r); err != nil {
		return nil, err
	}
	return stream.Recv()
}

func joinRangeStream(ctx context.Context, conn *grpc.ClientConn, r *pb.RangeRequest) (response, error) {
	stream, err := pb.NewKVClient(conn).RangeStream(ctx, r)
	if err != nil {
		return nil, err
	}

	joined := &pb.RangeResponse{}
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return joined, nil
		}
		if err != nil {
			return nil, err
		}
		proto.Merge(joined, part.RangeResponse)
	}
}
