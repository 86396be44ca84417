package node

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// Scheduler is the part of scheduler/client that a store uses.
type Scheduler interface {
	ClusterID() uint64
	AllocID(ctx context.Context, count uint32) (first uint64, err error)
	IsBootstrapped(ctx context.Context) (bool, error)
	Bootstrap(ctx context.Context, store *metapb.Store, region *metapb.Region) error
	PutStore(ctx context.Context, store *metapb.Store) error
	GetStore(ctx context.Context, id uint64) (*metapb.Store, error)
	GetAllStores(ctx context.Context) ([]*metapb.Store, error)
	GetClusterConfig(ctx context.Context) (*metapb.Cluster, error)
	DecideKind(ctx context.Context, wanted kind.Kind) (kind.Kind, error)
	RaiseLevel(ctx context.Context, wanted uint64) (inForce uint64, err error)
	GetTS(ctx context.Context) (physical, logical int64, err error)
	CollectPoint(ctx context.Context) (uint64, error)
	GetRegion(ctx context.Context, key []byte) (*client.Region, error)
	AskBatchSplit(ctx context.Context, region *metapb.Region, count uint32) ([]*pdpb.SplitID, error)
	ReportBatchSplit(ctx context.Context, parts []*metapb.Region) error
	GetRegionByID(ctx context.Context, id uint64) (*client.Region, error)
	StoreHeartbeat(ctx context.Context, stats *pdpb.StoreStats, report *pdpb.StoreReport) (*pdpb.StoreHeartbeatResponse, error)
	Heartbeats(ctx context.Context, handle func(*pdpb.RegionHeartbeatResponse)) *client.HeartbeatStream
	Close()
}

var _ Scheduler = (*client.Client)(nil)
