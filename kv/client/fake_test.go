package client_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"runtime"
	"slices"
	"sort"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/codec"
)

// fakeCluster is a scheduler and some stores over one map. Regions, leaders and
// mishaps are what the test makes them.
type fakeCluster struct {
	t *testing.T

	mu      sync.Mutex
	data    map[string][]byte
	regions []*metapb.Region
	leaders map[uint64]uint64 // region to store
	stores  map[uint64]*fakeStore
	lookups int
	down    bool // the scheduler does not answer

	rows    map[string]*fakeRow // of transactions
	clock   uint64              // the last timestamp
	swept   uint64              // the start of a committed transaction that some keys no longer know
	floor   uint64              // versions up to this time may have been collected
	maxRead uint64
	// before may answer a transaction's command with a region error, or do something else
	// first. after may keep it from being answered.
	before func(command any) *errorpb.Error
	after  func(command any) (swallow bool)
	// fallsBack may answer a prewrite with locks that need two phases.
	fallsBack func(*kvrpcpb.PrewriteRequest) bool

	// mishap may answer a request with a region error, before anything is done.
	mishap func(store uint64, ctx *kvrpcpb.Context, write bool) *errorpb.Error
	// swallow may keep a request from being answered, after it was done.
	swallow func(store uint64, write bool) bool
	// hangUp may end the stream before the frame is looked at: with nil in good
	// order, as a store does that stops.
	hangUp func(store uint64) (end bool, with error)
}

var errDown = errors.New("scheduler is down")

type fakeStore struct {
	tikvpb.UnimplementedTikvServer
	cluster *fakeCluster
	id      uint64
	addr    string
	server  *grpc.Server
	frames  int
	biggest int
}

func newFake(t *testing.T, stores int, splits ...string) *fakeCluster {
	f := &fakeCluster{t: t, data: map[string][]byte{}, rows: map[string]*fakeRow{}, clock: 1000 << 18, leaders: map[uint64]uint64{}, stores: map[uint64]*fakeStore{}}
	for i := 1; i <= stores; i++ {
		f.start(uint64(i))
	}
	start := ""
	for i, end := range append(splits, "") {
		r := &metapb.Region{Id: uint64(100 + i), StartKey: []byte(start), EndKey: []byte(end),
			RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
		for s := 1; s <= stores; s++ {
			r.Peers = append(r.Peers, &metapb.Peer{Id: r.Id*10 + uint64(s), StoreId: uint64(s)})
		}
		f.regions = append(f.regions, r)
		f.leaders[r.Id] = uint64(1 + i%stores)
		start = end
	}
	return f
}

func (f *fakeCluster) start(id uint64) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		f.t.Fatal(err)
	}
	s := &fakeStore{cluster: f, id: id, addr: l.Addr().String(), server: grpc.NewServer(codec.ServerOption())}
	tikvpb.RegisterTikvServer(s.server, s)
	go func() { _ = s.server.Serve(l) }()
	f.stores[id] = s
	f.t.Cleanup(s.server.Stop)
}

func (f *fakeCluster) client(o client.Options) *client.Client {
	c := client.New(f, o)
	f.t.Cleanup(c.Close)
	return c
}

func (f *fakeCluster) Region(_ context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lookups++
	if f.down {
		return nil, nil, errDown
	}
	for _, r := range f.regions {
		if holds(r, key) {
			return r, f.leaderOf(r), nil
		}
	}
	return nil, nil, errors.New("no region")
}

// await returns when the scheduler was asked for so many regions.
func (f *fakeCluster) await(lookups int) {
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); {
		f.mu.Lock()
		enough := f.lookups >= lookups
		f.mu.Unlock()
		if enough {
			return
		}
		runtime.Gosched()
	}
}

func (f *fakeCluster) RegionBefore(_ context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, r := range f.regions {
		if holds(r, key) && i > 0 {
			return f.regions[i-1], f.leaderOf(f.regions[i-1]), nil
		}
	}
	return nil, nil, errors.New("no region before")
}

func (f *fakeCluster) Store(_ context.Context, id uint64) (*metapb.Store, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down {
		return nil, errDown
	}
	return &metapb.Store{Id: id, Address: f.stores[id].addr}, nil
}

func (f *fakeCluster) leaderOf(r *metapb.Region) *metapb.Peer {
	for _, p := range r.Peers {
		if p.StoreId == f.leaders[r.Id] {
			return p
		}
	}
	return nil
}

// split cuts a region in two without telling anybody.
func (f *fakeCluster) split(key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cut(key)
}

func (f *fakeCluster) cut(key string) {
	for i, r := range f.regions {
		if !holds(r, []byte(key)) {
			continue
		}
		epoch := &metapb.RegionEpoch{ConfVer: 1, Version: r.RegionEpoch.Version + 1}
		left := &metapb.Region{Id: r.Id, StartKey: r.StartKey, EndKey: []byte(key), RegionEpoch: epoch, Peers: r.Peers}
		right := &metapb.Region{Id: f.regions[0].Id + uint64(1000+len(f.leaders)), StartKey: []byte(key), EndKey: r.EndKey, RegionEpoch: epoch, Peers: r.Peers}
		f.regions = append(f.regions[:i:i], append([]*metapb.Region{left, right}, f.regions[i+1:]...)...)
		f.leaders[right.Id] = f.leaders[r.Id]
		return
	}
}

// join merges a region with the next one without telling anybody. Caller holds mu.
func (f *fakeCluster) join(i int) {
	left, right := f.regions[i], f.regions[i+1]
	epoch := &metapb.RegionEpoch{ConfVer: 1, Version: max(left.RegionEpoch.Version, right.RegionEpoch.Version) + 1}
	both := &metapb.Region{Id: left.Id, StartKey: left.StartKey, EndKey: right.EndKey, RegionEpoch: epoch, Peers: left.Peers}
	f.regions = slices.Replace(slices.Clone(f.regions), i, i+2, both)
}

func (f *fakeCluster) move(region, store uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leaders[region] = store
}

func holds(r *metapb.Region, key []byte) bool {
	return bytes.Compare(key, r.StartKey) >= 0 && (len(r.EndKey) == 0 || bytes.Compare(key, r.EndKey) < 0)
}

// admit says what a store answers before it looks at the command. Caller holds mu.
func (s *fakeStore) admit(ctx *kvrpcpb.Context, write bool) (*metapb.Region, *errorpb.Error) {
	f := s.cluster
	if f.mishap != nil {
		if e := f.mishap(s.id, ctx, write); e != nil {
			return nil, e
		}
	}
	if ctx.GetPeer().GetStoreId() != s.id {
		return nil, &errorpb.Error{StoreNotMatch: &errorpb.StoreNotMatch{RequestStoreId: ctx.GetPeer().GetStoreId(), ActualStoreId: s.id}}
	}
	for i, r := range f.regions {
		if r.Id != ctx.RegionId {
			continue
		}
		if f.leaders[r.Id] != s.id {
			return nil, &errorpb.Error{Message: "not leader", NotLeader: &errorpb.NotLeader{RegionId: r.Id, Leader: f.leaderOf(r)}}
		}
		if r.RegionEpoch.Version != ctx.RegionEpoch.Version {
			current := f.regions[i:min(i+2, len(f.regions))]
			return nil, &errorpb.Error{Message: "epoch", EpochNotMatch: &errorpb.EpochNotMatch{CurrentRegions: current}}
		}
		return r, nil
	}
	return nil, &errorpb.Error{Message: "no region", RegionNotFound: &errorpb.RegionNotFound{RegionId: ctx.RegionId}}
}

func (s *fakeStore) BatchCommands(stream tikvpb.Tikv_BatchCommandsServer) error {
	for {
		in, err := stream.Recv()
		if err != nil {
			return nil
		}
		out := &tikvpb.BatchCommandsResponse{}
		s.cluster.mu.Lock()
		if f := s.cluster; f.hangUp != nil {
			if end, with := f.hangUp(s.id); end {
				f.mu.Unlock()
				return with
			}
		}
		s.frames++
		s.biggest = max(s.biggest, len(in.Requests))
		for i, r := range in.Requests {
			answer, write := s.serve(r)
			if answer == nil {
				continue
			}
			if f := s.cluster; f.swallow != nil && f.swallow(s.id, write) {
				continue
			}
			out.Responses = append(out.Responses, answer)
			out.RequestIds = append(out.RequestIds, in.RequestIds[i])
		}
		s.cluster.mu.Unlock()
		// Answers may come in any order.
		for i, j := 0, len(out.Responses)-1; i < j; i, j = i+1, j-1 {
			out.Responses[i], out.Responses[j] = out.Responses[j], out.Responses[i]
			out.RequestIds[i], out.RequestIds[j] = out.RequestIds[j], out.RequestIds[i]
		}
		if err := stream.Send(out); err != nil {
			return nil
		}
	}
}

func (s *fakeStore) serve(r *tikvpb.BatchCommandsRequest_Request) (*tikvpb.BatchCommandsResponse_Response, bool) {
	data := s.cluster.data
	switch cmd := r.Cmd.(type) {
	case *tikvpb.BatchCommandsRequest_Request_RawGet:
		a := &kvrpcpb.RawGetResponse{}
		if _, a.RegionError = s.admit(cmd.RawGet.Context, false); a.RegionError == nil {
			v, ok := data[string(cmd.RawGet.Key)]
			a.Value, a.NotFound = v, !ok
		}
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawGet{RawGet: a}}, false
	case *tikvpb.BatchCommandsRequest_Request_RawPut:
		a := &kvrpcpb.RawPutResponse{}
		if _, a.RegionError = s.admit(cmd.RawPut.Context, true); a.RegionError == nil {
			if len(cmd.RawPut.Key) == 0 {
				a.Error = "invalid request: key is empty"
			} else {
				data[string(cmd.RawPut.Key)] = cmd.RawPut.Value
			}
		}
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawPut{RawPut: a}}, true
	case *tikvpb.BatchCommandsRequest_Request_RawDelete:
		a := &kvrpcpb.RawDeleteResponse{}
		if _, a.RegionError = s.admit(cmd.RawDelete.Context, true); a.RegionError == nil {
			delete(data, string(cmd.RawDelete.Key))
		}
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawDelete{RawDelete: a}}, true
	case *tikvpb.BatchCommandsRequest_Request_RawBatchGet:
		a := &kvrpcpb.RawBatchGetResponse{}
		var region *metapb.Region
		if region, a.RegionError = s.admit(cmd.RawBatchGet.Context, false); a.RegionError == nil {
			for _, k := range cmd.RawBatchGet.Keys {
				s.mustHold(region, k)
				if v, ok := data[string(k)]; ok {
					a.Pairs = append(a.Pairs, &kvrpcpb.KvPair{Key: k, Value: v})
				}
			}
		}
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawBatchGet{RawBatchGet: a}}, false
	case *tikvpb.BatchCommandsRequest_Request_RawBatchPut:
		a := &kvrpcpb.RawBatchPutResponse{}
		var region *metapb.Region
		if region, a.RegionError = s.admit(cmd.RawBatchPut.Context, true); a.RegionError == nil {
			for _, p := range cmd.RawBatchPut.Pairs {
				s.mustHold(region, p.Key)
				data[string(p.Key)] = p.Value
			}
		}
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawBatchPut{RawBatchPut: a}}, true
	case *tikvpb.BatchCommandsRequest_Request_RawBatchDelete:
		a := &kvrpcpb.RawBatchDeleteResponse{}
		if _, a.RegionError = s.admit(cmd.RawBatchDelete.Context, true); a.RegionError == nil {
			for _, k := range cmd.RawBatchDelete.Keys {
				delete(data, string(k))
			}
		}
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawBatchDelete{RawBatchDelete: a}}, true
	case *tikvpb.BatchCommandsRequest_Request_RawScan:
		a := &kvrpcpb.RawScanResponse{}
		var region *metapb.Region
		if region, a.RegionError = s.admit(cmd.RawScan.Context, false); a.RegionError == nil {
			a.Kvs = s.scan(region, cmd.RawScan)
		}
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawScan{RawScan: a}}, false
	case *tikvpb.BatchCommandsRequest_Request_RawDeleteRange:
		a := &kvrpcpb.RawDeleteRangeResponse{}
		var region *metapb.Region
		if region, a.RegionError = s.admit(cmd.RawDeleteRange.Context, true); a.RegionError == nil {
			for _, k := range s.keys(region, cmd.RawDeleteRange.StartKey, cmd.RawDeleteRange.EndKey) {
				delete(data, k)
			}
		}
		return &tikvpb.BatchCommandsResponse_Response{Cmd: &tikvpb.BatchCommandsResponse_Response_RawDeleteRange{RawDeleteRange: a}}, true
	}
	return s.serveTx(r)
}

// scanCap refuses answers above it, as real stores do.
const scanCap = 64 << 10

func (s *fakeStore) scan(region *metapb.Region, q *kvrpcpb.RawScanRequest) (kvs []*kvrpcpb.KvPair) {
	lower, upper := q.StartKey, q.EndKey
	if q.Reverse {
		lower, upper = upper, lower
	}
	keys := s.keys(region, lower, upper)
	if q.Reverse {
		sort.Sort(sort.Reverse(sort.StringSlice(keys)))
	}
	size := 0
	for _, k := range keys {
		if len(kvs) == int(q.Limit) {
			break
		}
		p := &kvrpcpb.KvPair{Key: []byte(k)}
		if !q.KeyOnly {
			p.Value = s.cluster.data[k]
		}
		if size += len(k) + len(p.Value); size > scanCap {
			return []*kvrpcpb.KvPair{{Error: &kvrpcpb.KeyError{Abort: "answer is too large"}}}
		}
		kvs = append(kvs, p)
	}
	return kvs
}

func (s *fakeStore) keys(region *metapb.Region, lower, upper []byte) (keys []string) {
	for k := range s.cluster.data {
		b := []byte(k)
		if holds(region, b) && bytes.Compare(b, lower) >= 0 && (len(upper) == 0 || bytes.Compare(b, upper) < 0) {
			keys = append(keys, k)
		}
	}
	sort.Strings(keys)
	return keys
}

func (s *fakeStore) mustHold(region *metapb.Region, key []byte) {
	if !holds(region, key) {
		s.cluster.t.Errorf("key %q was sent to region %d", key, region.Id)
	}
}

func (s *fakeStore) RawCompareAndSwap(_ context.Context, q *kvrpcpb.RawCASRequest) (*kvrpcpb.RawCASResponse, error) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	a := &kvrpcpb.RawCASResponse{}
	if _, a.RegionError = s.admit(q.Context, true); a.RegionError != nil {
		return a, nil
	}
	old, ok := s.cluster.data[string(q.Key)]
	a.PreviousValue, a.PreviousNotExist = old, !ok
	if a.Succeed = ok != q.PreviousNotExist && bytes.Equal(old, q.PreviousValue); a.Succeed {
		s.cluster.data[string(q.Key)] = q.Value
	}
	return a, nil
}

func (s *fakeStore) RawGetKeyTTL(_ context.Context, q *kvrpcpb.RawGetKeyTTLRequest) (*kvrpcpb.RawGetKeyTTLResponse, error) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	a := &kvrpcpb.RawGetKeyTTLResponse{Ttl: 8} // with the current second
	if _, a.RegionError = s.admit(q.Context, false); a.RegionError == nil {
		_, ok := s.cluster.data[string(q.Key)]
		a.NotFound = !ok
	}
	return a, nil
}

func (s *fakeStore) RawChecksum(_ context.Context, q *kvrpcpb.RawChecksumRequest) (*kvrpcpb.RawChecksumResponse, error) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	a := &kvrpcpb.RawChecksumResponse{}
	region, e := s.admit(q.Context, false)
	if a.RegionError = e; e != nil {
		return a, nil
	}
	for _, k := range s.keys(region, q.Ranges[0].StartKey, q.Ranges[0].EndKey) {
		a.Checksum ^= uint64(len(k))
		a.TotalKvs++
		a.TotalBytes += uint64(len(k) + len(s.cluster.data[k]))
	}
	return a, nil
}

func withTimeout(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}
