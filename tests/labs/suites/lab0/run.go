package lab0

import (
	"context"
	"fmt"
	"io"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/labs/judge"
)

// patience limits one call of the client, and one change of the cluster.
const patience = 10 * time.Second

// run is a cluster, the client under test, and what both should hold.
type run struct {
	t      *judge.T
	client Client
	data   map[string]string

	cluster   *testcluster.Cluster
	scheduler *scheduler.Client
	admin     *admin.Client
	addresses map[uint64]string // of the stores

	mu     sync.Mutex // held during each request of the client
	layout layout     // as of the last change
	retry  bool       // the step expects the client to handle a RegionError
	now    call
}

// blameless is the test as the cluster sees it: the cluster's failures are not the client's.
type blameless struct {
	testing.TB
	t *judge.T
}

func (b blameless) Fatalf(format string, args ...any) { b.t.Slowf(format, args...) }
func (b blameless) Errorf(format string, args ...any) { b.t.Logf(format, args...) }
func (b blameless) Failed() bool                      { return false }

// start starts a cluster of three stores, and connects a new client to it.
func start(t *judge.T, newClient New) *run {
	r := &run{t: t, data: map[string]string{}, addresses: map[uint64]string{}, cluster: testcluster.Start(blameless{t, t}, testcluster.Raw())}
	endpoint, http := r.cluster.Endpoint(), network.HTTPClient(nil)
	t.Cleanup(http.CloseIdleConnections)
	r.admin = admin.NewClient("http://"+endpoint, http.Do)
	r.try("connect to the scheduler", func(ctx context.Context) (err error) {
		r.scheduler, err = scheduler.New(ctx, []string{endpoint}, scheduler.Options{})
		return err
	})
	t.Cleanup(r.scheduler.Close)
	r.try("list the stores", func(ctx context.Context) error {
		stores, err := r.scheduler.GetAllStores(ctx)
		for _, s := range stores {
			r.addresses[s.Id] = s.Address
		}
		return err
	})
	r.layout = r.look()

	stores := map[string]tikvpb.TikvClient{}
	for id, address := range r.addresses {
		stores[address] = tikvpb.NewTikvClient(r.dial(address, r.toStore(id)))
	}
	r.client = newClient(Cluster{
		Scheduler: pdpb.NewPDClient(r.dial(endpoint, r.toScheduler)),
		Header:    &pdpb.RequestHeader{ClusterId: r.scheduler.ClusterID()},
		Store: func(address string) (tikvpb.TikvClient, error) {
			if stores[address] == nil {
				return nil, fmt.Errorf("no store has the address %q", address)
			}
			return stores[address], nil
		},
		Endpoint:    endpoint,
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(r.toScheduler)},
	})
	if c, ok := r.client.(io.Closer); ok {
		t.Cleanup(func() { _ = c.Close() })
	}
	return r
}

func (r *run) dial(address string, through grpc.UnaryClientInterceptor) *grpc.ClientConn {
	conn, err := network.Dial(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(through))
	if err != nil {
		r.t.Slowf("dial %s: %v", address, err)
	}
	r.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// try repeats an action of the suite until it succeeds. If it never does, the run has no verdict.
func (r *run) try(what string, action func(context.Context) error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), r.t.Patience(patience))
	defer cancel()
	for err := action(ctx); err != nil; err = action(ctx) {
		select {
		case <-time.After(2 * time.Millisecond):
		case <-ctx.Done():
			r.t.Slowf("the suite could not %s: %v", what, err)
		}
	}
}

// layout holds the routes to all regions, in key order.
type layout []Route

func (l layout) route(key string) Route {
	for _, route := range l {
		if region.Contains(route.Region, []byte(key)) {
			return route
		}
	}
	return Route{}
}

// look returns the layout, once the scheduler knows all regions and their leaders.
func (r *run) look() (l layout) {
	r.try("list the regions", func(ctx context.Context) error {
		regions, err := r.scheduler.ScanRegions(ctx, nil, nil, 0)
		if err != nil {
			return err
		}
		l = nil
		next := ""
		for _, found := range regions {
			if string(found.Meta.StartKey) != next || found.Leader.GetId() == 0 {
				break
			}
			l = append(l, Route{Region: found.Meta, Leader: found.Leader, Address: r.addresses[found.Leader.StoreId]})
			if next = string(found.Meta.EndKey); next == "" {
				return nil
			}
		}
		return fmt.Errorf("the scheduler knows no leader at %q", next)
	})
	return l
}

// split makes a region begin at each key.
func (r *run) split(keys ...string) {
	for _, key := range keys {
		r.cluster.SplitRaw([]byte(key))
		r.layout = r.look()
		r.t.Logf("the cluster splits at %q; the upper part is %s", key, describe(r.layout.route(key)))
	}
}

// transfer moves the leadership of a key's region to a store other than that of its first peer.
func (r *run) transfer(key string) {
	old := r.look().route(key)
	to := old.Region.Peers[1].StoreId
	if to == old.Leader.StoreId {
		to = old.Region.Peers[2].StoreId
	}
	r.try("transfer a leader", func(ctx context.Context) error {
		if r.layout = r.look(); r.layout.route(key).Leader.StoreId == to {
			return nil
		}
		if running, _, err := r.admin.Operators(ctx); err == nil && len(running) == 0 {
			if _, _, err := r.admin.AddOperator(ctx, admin.OperatorRequest{Name: "transfer-leader", Region: old.Region.Id, ToStore: to}); err != nil {
				return err
			}
		}
		return fmt.Errorf("store %d does not lead yet", to)
	})
	r.t.Logf("the cluster transfers the leadership of region %d from store %d to store %d", old.Region.Id, old.Leader.StoreId, to)
}

// splitBefore splits just before the n-th request of the next call reaches a store. The scheduler
// gives two more outdated answers.
func (r *run) splitBefore(n int, key string) {
	r.now = call{before: n, change: func() { r.split(key) }, lag: 2}
}

// transferBefore is like splitBefore. The scheduler names the old leader until the call ends.
func (r *run) transferBefore(n int, key string) {
	r.now = call{before: n, change: func() { r.transfer(key) }, lag: math.MaxInt}
}

// elect answers the first requests of the next call as a store does during an election.
func (r *run) elect() { r.now = call{leaderless: 3} }

// load gives keys new values with the product's client.
func (r *run) load(keys ...string) {
	for _, key := range keys {
		r.data[key] = r.value()
		r.try("write a key", func(ctx context.Context) error { return r.cluster.Client().Put(ctx, []byte(key), []byte(r.data[key])) })
	}
	r.t.Logf("another client writes %q", keys)
}

// stored reads a key with the product's client.
func (r *run) stored(key string) (value string, found bool) {
	r.try("read a key", func(ctx context.Context) error {
		got, exists, err := r.cluster.Client().Get(ctx, []byte(key))
		value, found = string(got), exists
		return err
	})
	return value, found
}

func (r *run) keyAfter(prefix string) string { return fmt.Sprint(prefix, 10+r.t.Rand().IntN(90)) }
func (r *run) value() string                 { return fmt.Sprint("v", r.t.Rand().IntN(100000)) }
