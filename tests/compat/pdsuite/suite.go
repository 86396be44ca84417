package pdsuite

import (
	"bytes"
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	pd "github.com/tikv/pd/client"
	"github.com/tikv/pd/client/clients/router"
	"github.com/tikv/pd/client/opt"
	"google.golang.org/grpc"
)

// Release is one release of the PD client.
type Release struct {
	Open        func(ctx context.Context, scheduler []string, opts ...opt.ClientOption) (pd.Client, error)
	GetStore    func(ctx context.Context, c pd.Client, id uint64) (*metapb.Store, error)
	QueryRegion bool // look-ups must go through the QueryRegion stream
}

type suite struct {
	Release
	client pd.Client
	calls  *calls
}

// calls counts RPCs by method.
type calls struct {
	mu     sync.Mutex
	counts map[string]int
}

func (c *calls) add(method string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[method]++
}

func (c *calls) of(method string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts["/pdpb.PD/"+method]
}

// Run runs the suite with one release.
func Run(t *testing.T, r Release) {
	scheduler := os.Getenv("FLOTILLA_SCHEDULER")
	if scheduler == "" {
		t.Fatal("FLOTILLA_SCHEDULER is not set; `make compat` starts a cluster and sets it")
	}
	counted := &calls{counts: map[string]int{}}
	client, err := r.Open(within(t, 20*time.Second), strings.Split(scheduler, ","), opt.WithGRPCDialOptions(
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			counted.add(method)
			return invoke(ctx, method, req, reply, cc, opts...)
		}),
		grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, stream grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
			counted.add(method)
			return stream(ctx, desc, cc, method, opts...)
		})))
	check(t, err)
	t.Cleanup(client.Close)

	s := &suite{Release: r, client: client, calls: counted}
	t.Run("Members", s.members)
	t.Run("Stores", s.stores)
	t.Run("RegionLookUps", s.lookUps)
	t.Run("RegionScans", s.scans)
	t.Run("ManyCallersAtOnce", s.manyCallers)
	t.Run("TimestampsGrow", s.timestamps)
	t.Run("LookUpsTravelAsTheyShould", s.methods)
}

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	return ctx
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *suite) members(t *testing.T) {
	if s.client.GetClusterID(within(t, 10*time.Second)) == 0 {
		t.Error("the cluster id is 0")
	}
	if url := s.client.GetLeaderURL(); !strings.HasPrefix(url, "http://") {
		t.Errorf("leader URL %q carries no http://, which clients dial by", url)
	}
}

func (s *suite) stores(t *testing.T) {
	ctx := within(t, 30*time.Second)
	stores, err := s.client.GetAllStores(ctx, opt.WithExcludeTombstone())
	check(t, err)
	if len(stores) != 3 {
		t.Fatalf("%d stores, want 3", len(stores))
	}
	for _, want := range stores {
		if want.GetAddress() == "" || want.GetState() != metapb.StoreState_Up {
			t.Errorf("store %d: address %q, state %v", want.GetId(), want.GetAddress(), want.GetState())
		}
		got, err := s.GetStore(ctx, s.client, want.GetId())
		check(t, err)
		if got.GetAddress() != want.GetAddress() {
			t.Errorf("store %d is at %q alone and at %q in the list", want.GetId(), got.GetAddress(), want.GetAddress())
		}
	}
	// Clients search this text to learn that a store is gone permanently.
	_, err = s.GetStore(ctx, s.client, 1<<40)
	if err == nil || !strings.Contains(err.Error(), "invalid store ID") || !strings.Contains(err.Error(), "not found") {
		t.Errorf("look-up of an unknown store: %v", err)
	}
}

func (s *suite) wantRegion(t *testing.T, r *router.Region, key []byte) {
	t.Helper()
	switch {
	case r == nil || r.Meta == nil:
		t.Fatalf("no region for %q", key)
	case bytes.Compare(key, r.Meta.GetStartKey()) < 0 || len(r.Meta.GetEndKey()) > 0 && bytes.Compare(key, r.Meta.GetEndKey()) >= 0:
		t.Fatalf("region %d of [%q, %q) does not hold %q", r.Meta.GetId(), r.Meta.GetStartKey(), r.Meta.GetEndKey(), key)
	case len(r.Meta.GetPeers()) != 3:
		t.Fatalf("region %d has %d peers", r.Meta.GetId(), len(r.Meta.GetPeers()))
	case r.Meta.GetRegionEpoch().GetVersion() == 0 || r.Meta.GetRegionEpoch().GetConfVer() == 0:
		t.Fatalf("region %d has epoch %v", r.Meta.GetId(), r.Meta.GetRegionEpoch())
	}
	for _, p := range r.Meta.GetPeers() {
		if p.GetId() == r.Leader.GetId() && p.GetStoreId() == r.Leader.GetStoreId() {
			return
		}
	}
	t.Fatalf("leader %v of region %d is none of its peers %v", r.Leader, r.Meta.GetId(), r.Meta.GetPeers())
}

func (s *suite) lookUps(t *testing.T) {
	ctx := within(t, 30*time.Second)
	first, err := s.client.GetRegion(ctx, nil)
	check(t, err)
	s.wantRegion(t, first, nil)
	for _, key := range [][]byte{{}, []byte("key"), {0}, {0xff, 0xff}, bytes.Repeat([]byte("k"), 4000)} {
		r, err := s.client.GetRegion(ctx, key)
		check(t, err)
		s.wantRegion(t, r, key)
		if byID, err := s.client.GetRegionByID(ctx, r.Meta.GetId()); err != nil || byID == nil || byID.Meta.GetId() != r.Meta.GetId() {
			t.Errorf("region %d by its id: %v, %v", r.Meta.GetId(), byID, err)
		}
	}
	if r, err := s.client.GetPrevRegion(ctx, first.Meta.GetEndKey()); err != nil || r != nil && r.Meta.GetId() == 0 {
		t.Errorf("the region before the end of the first: %v, %v", r, err)
	}
	if r, err := s.client.GetRegionByID(ctx, 1<<40); err != nil || r != nil && r.Meta.GetId() != 0 {
		t.Errorf("an unknown region: %v, %v", r, err)
	}
}

func (s *suite) scans(t *testing.T) {
	ctx := within(t, 30*time.Second)
	all, err := s.client.BatchScanRegions(ctx, []router.KeyRange{{}}, 0)
	check(t, err)
	if len(all) == 0 {
		t.Fatal("a scan of everything finds no region")
	}
	var end []byte
	for i, r := range all {
		if !bytes.Equal(r.Meta.GetStartKey(), end) || i > 0 && len(end) == 0 {
			t.Fatalf("region %d begins at %q, the one before ended at %q", r.Meta.GetId(), r.Meta.GetStartKey(), end)
		}
		s.wantRegion(t, r, r.Meta.GetStartKey())
		end = r.Meta.GetEndKey()
	}
	if len(end) != 0 {
		t.Fatalf("the last region ends at %q", end)
	}

	two, err := s.client.BatchScanRegions(ctx, []router.KeyRange{{StartKey: []byte("a"), EndKey: []byte("b")}, {StartKey: []byte("c"), EndKey: []byte("d")}}, 1)
	if err != nil || len(two) != 1 {
		t.Errorf("two ranges, limit 1: %d regions, %v", len(two), err)
	}
	if _, err := s.client.BatchScanRegions(ctx, []router.KeyRange{{StartKey: []byte("c"), EndKey: []byte("d")}, {StartKey: []byte("a"), EndKey: []byte("b")}}, 10); err == nil {
		t.Error("ranges in falling order were accepted")
	}
	if _, err := s.client.BatchScanRegions(ctx, []router.KeyRange{{}}, 0, opt.WithOutputMustContainAllKeyRange()); err != nil {
		t.Errorf("everything, without a gap: %v", err)
	}
}

// manyCallers asks from many goroutines at once, which a client on the QueryRegion
// stream sends as one batch with strict rules for the answer.
func (s *suite) manyCallers(t *testing.T) {
	ctx := within(t, time.Minute)
	known, err := s.client.GetRegion(ctx, nil)
	check(t, err)
	var wg sync.WaitGroup
	for caller := range 200 {
		wg.Go(func() {
			for round := range 20 {
				var r *router.Region
				var err error
				switch (caller + round) % 4 {
				case 0:
					r, err = s.client.GetRegion(ctx, []byte{byte(caller), byte(round)})
				case 1:
					r, err = s.client.GetRegionByID(ctx, known.Meta.GetId())
				case 2:
					if r, err = s.client.GetRegionByID(ctx, 1<<40+uint64(caller)); err == nil && (r == nil || r.Meta.GetId() == 0) {
						continue
					}
				case 3:
					if _, err = s.client.GetPrevRegion(ctx, []byte{byte(caller)}); err == nil {
						continue
					}
				}
				if err != nil || r == nil || r.Meta.GetId() != known.Meta.GetId() {
					t.Errorf("caller %d, round %d: %v, %v", caller, round, r, err)
					return
				}
			}
		})
	}
	wg.Wait()
}

func (s *suite) timestamps(t *testing.T) {
	ctx := within(t, time.Minute)
	var mu sync.Mutex
	seen := map[[2]int64]bool{}
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			var last [2]int64
			for range 300 {
				physical, logical, err := s.client.GetTS(ctx)
				if err != nil {
					t.Error(err)
					return
				}
				ts := [2]int64{physical, logical}
				if physical < last[0] || physical == last[0] && logical <= last[1] {
					t.Errorf("%v after %v", ts, last)
					return
				}
				last = ts
				mu.Lock()
				if seen[ts] {
					t.Errorf("%v was given twice", ts)
				}
				seen[ts] = true
				mu.Unlock()
			}
			if behind := time.Since(time.UnixMilli(last[0])); behind.Abs() > 2*time.Second {
				t.Errorf("the last timestamp is %v away from the clock", behind)
			}
		})
	}
	wg.Wait()
}

func (s *suite) methods(t *testing.T) {
	streams, unary := s.calls.of("QueryRegion"), s.calls.of("GetRegion")
	t.Logf("QueryRegion streams: %d, GetRegion calls: %d", streams, unary)
	if s.QueryRegion && streams == 0 {
		t.Error("this release looks regions up through QueryRegion, but no stream was opened")
	}
	if !s.QueryRegion && unary == 0 {
		t.Error("no call was counted: the check checks nothing")
	}
}
