package server

import (
	"context"
	"strings"

	"github.com/pingcap/kvproto/pkg/meta_storagepb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Clients may read TiDB's part of etcd's key space, and write only the safe point.
const readablePrefix = "/tidb/"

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
		return nil, status.Error(codes.PermissionDenied, "only keys under "+readablePrefix+" are readable here")
	}
	return s.member.KVService().Range(ctx, req)
}

func (s *etcdKV) Put(ctx context.Context, req *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	if s.ClusterID() == 0 {
		return nil, errNotStarted
	}
	if string(req.GetKey()) != storage.SafePointPath {
		return nil, status.Error(codes.PermissionDenied, "only "+storage.SafePointPath+" is writable here")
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
