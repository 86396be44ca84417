package server

import (
	"context"
	"strconv"
	"strings"

	"github.com/pingcap/kvproto/pkg/meta_storagepb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Clients may read TiDB's part of etcd's key space, and write only the safe point.
const readablePrefix = "/tidb/"

// wrongPortHint is for etcd's clients, whose default port is the scheduler's.
const wrongPortHint = ": this is Flotilla's scheduler, and etcd's API is on a gateway's port, usually 8380 with --etcd"

// etcdKV is the part of etcd's KV service that TiKV's clients use.
type etcdKV struct {
	etcdserverpb.UnimplementedKVServer
	*Server
}

func (s *etcdKV) Range(ctx context.Context, req *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	if s.ClusterID() == 0 {
		return nil, errNotStarted
	}
	key, end := string(req.GetKey()), string(req.GetRangeEnd())
	if !strings.HasPrefix(key, readablePrefix) || end != "" && !strings.HasPrefix(end, readablePrefix) && end != "/tidb0" {
		return nil, status.Error(codes.PermissionDenied, "only keys under "+readablePrefix+" are readable here"+wrongPortHint)
	}
	return s.member.KVService().Range(ctx, req)
}

func (s *etcdKV) Put(ctx context.Context, req *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	if s.ClusterID() == 0 {
		return nil, errNotStarted
	}
	if string(req.GetKey()) != storage.SafePointPath {
		return nil, status.Error(codes.PermissionDenied, "only "+storage.SafePointPath+" is writable here"+wrongPortHint)
	}
	return s.putSafePoint(ctx, req)
}

// etcdCluster is the part of etcd's Cluster service that TiKV's clients use.
type etcdCluster struct {
	etcdserverpb.UnimplementedClusterServer
	*Server
}

func (s *etcdCluster) MemberList(ctx context.Context, req *etcdserverpb.MemberListRequest) (*etcdserverpb.MemberListResponse, error) {
	if s.ClusterID() == 0 {
		return nil, errNotStarted
	}
	return s.member.ClusterService().MemberList(ctx, req)
}

// metaStorage is empty: there is nothing to discover beside the scheduler.
type metaStorage struct {
	meta_storagepb.UnimplementedMetaStorageServer
	*Server
}

func (s *metaStorage) Get(context.Context, *meta_storagepb.GetRequest) (*meta_storagepb.GetResponse, error) {
	if s.ClusterID() == 0 {
		return nil, errNotStarted
	}
	return &meta_storagepb.GetResponse{Header: &meta_storagepb.ResponseHeader{ClusterId: s.ClusterID()}}, nil
}

// putSafePoint serves a write to the key of the transaction safe point.
func (s *Server) putSafePoint(ctx context.Context, req *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	target, err := strconv.ParseUint(string(req.Value), 10, 64)
	switch {
	case err != nil:
		return nil, status.Errorf(codes.InvalidArgument, "the safe point must be a timestamp in decimal digits, and these %d bytes are none", len(req.Value))
	case req.Lease != 0:
		return nil, status.Error(codes.InvalidArgument, "the safe point cannot have a lease")
	}
	c := s.collector()
	if c == nil {
		return s.putAtLeader(ctx, req)
	}
	kv, key := s.member.KVService(), &etcdserverpb.RangeRequest{Key: req.Key}
	old, err := kv.Range(ctx, key)
	if err != nil {
		return nil, err
	}
	if err := s.gcService().Publish(ctx, c, target); err != nil {
		return nil, callError(err)
	}
	written, err := kv.Range(ctx, key)
	if err != nil {
		return nil, err
	}
	resp := &etcdserverpb.PutResponse{Header: written.Header}
	if req.PrevKv && len(old.Kvs) > 0 {
		resp.PrevKv = old.Kvs[0]
	}
	return resp, nil
}

// passedOn marks a call that a follower has passed to the leader, so that it travels only once.
const passedOn = "flotilla-passed-on"

// putAtLeader passes a write to the leader. etcd's client picks any member, and does not retry.
func (s *Server) putAtLeader(ctx context.Context, req *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	members, err := s.members()
	if err != nil {
		return nil, err
	}
	urls := members.Leader.ClientUrls
	if len(urls) == 0 || len(metadata.ValueFromIncomingContext(ctx, passedOn)) > 0 {
		return nil, errNotLeader
	}
	resp := new(etcdserverpb.PutResponse)
	return resp, s.invoke(metadata.AppendToOutgoingContext(ctx, passedOn, "1"), member.Authority(urls[0]), etcdserverpb.KV_Put_FullMethodName, req, resp)
}
