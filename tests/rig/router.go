package rig

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Router finds and changes the regions of transactional keys. It asks the scheduler each time, and
// is safe for concurrent use. A change returns when the scheduler shows its effect.
type Router struct {
	Scheduler *scheduler.Client
	Stores    map[uint64]tikvpb.TikvClient // by id

	t   testing.TB
	api *admin.Client
}

// Router connects to the stores that the cluster has now.
func (u User) Router() *Router {
	u.t.Helper()
	r := &Router{Scheduler: u.Scheduler(), Stores: map[uint64]tikvpb.TikvClient{}, t: u.t, api: u.Admin()}
	stores, err := r.Scheduler.GetAllStores(Context(u.t))
	require.NoError(u.t, err)

	for _, s := range stores {
		conn := u.Dial(s.Address, grpc.WithDefaultCallOptions(codec.CallOption()))
		r.Stores[s.Id] = tikvpb.NewTikvClient(conn)
	}
	return r
}

// Region returns the region of a key, or an error while it has no known leader.
func (r *Router) Region(key string) (*scheduler.Region, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), wait.Deadline)
	defer cancel()

	region, err := r.Scheduler.GetRegion(ctx, mvcc.EncodeKey([]byte(key)))
	if err == nil && (region == nil || r.Stores[region.Leader.GetStoreId()] == nil) {
		err = errors.New("the region has no known leader")
	}
	return region, err
}

// Route returns the leader of a key, and the context of a request to it.
func (r *Router) Route(key string) (tikvpb.TikvClient, *kvrpcpb.Context, error) {
	region, err := r.Region(key)
	if err != nil {
		return nil, nil, err
	}
	return r.Stores[region.Leader.StoreId], contextOf(region), nil
}

func contextOf(r *scheduler.Region) *kvrpcpb.Context {
	return &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader}
}

// AtLeader repeats a request to the leader of a key until send returns nil.
func (r *Router) AtLeader(key string, send func(tikvpb.TikvClient, *kvrpcpb.Context) error) {
	r.t.Helper()
	wait.NoError(r.t, "the leader serves the request", func() error {
		store, to, err := r.Route(key)
		if err != nil {
			return err
		}
		return send(store, to)
	})
}

// errPending means that a change was requested, and that the next attempt must look for its effect.
var errPending = errors.New("the scheduler does not show the change")

// Split makes a key the first of a region.
func (r *Router) Split(key string) {
	r.t.Helper()
	ctx := Context(r.t)
	wait.NoError(r.t, "the region is split", func() error {
		region, err := r.Region(key)
		if err != nil || bytes.Equal(region.Meta.StartKey, mvcc.EncodeKey([]byte(key))) {
			return err
		}

		request := &kvrpcpb.SplitRegionRequest{Context: contextOf(region), SplitKeys: [][]byte{[]byte(key)}}
		_, err = r.Stores[region.Leader.StoreId].SplitRegion(ctx, request)
		return errors.Join(errPending, err)
	})
}

// TransferLeader makes a store the leader of a key.
func (r *Router) TransferLeader(key string, store uint64) {
	r.t.Helper()
	wait.NoError(r.t, "the leader is transferred", func() error {
		region, err := r.Region(key)
		if err != nil || region.Leader.StoreId == store {
			return err
		}
		return r.request(admin.OperatorRequest{Name: "transfer-leader", Region: region.Meta.Id, ToStore: store})
	})
}

// Merge merges the region of one key into the adjacent region of another.
func (r *Router) Merge(key, into string) {
	r.t.Helper()
	wait.NoError(r.t, "the regions are merged", func() error {
		source, err := r.Region(key)
		if err != nil {
			return err
		}
		target, err := r.Region(into)
		if err != nil || source.Meta.Id == target.Meta.Id {
			return err
		}
		return r.request(admin.OperatorRequest{Name: "merge-region", Source: source.Meta.Id, Target: target.Meta.Id})
	})
}

// request adds an operator. Its error always includes errPending.
func (r *Router) request(operator admin.OperatorRequest) error {
	_, _, err := r.api.AddOperator(Context(r.t), operator)
	return errors.Join(errPending, err)
}
