package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/securitytest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func startServer(t *testing.T, dir, addr string) *server.Server {
	t.Helper()
	return startAdvertising(t, dir, addr, "")
}

func startAdvertising(t *testing.T, dir, addr, url string) *server.Server {
	t.Helper()
	c := server.DefaultConfig()
	c.DataDir, c.ClientURLs, c.AdvertiseClientURLs, c.StatusAddr = dir, "http://"+addr, url, ""
	c.Lease = server.MaxLease
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	noStore := func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed } // their addresses are invented
	s, err := server.Start(ctx, server.Options{Config: c, Host: server.Host{NoSync: true, Dial: noStore}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s
}

func connect(t *testing.T, endpoints ...string) *client.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := client.New(ctx, endpoints, client.Options{})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func freeAddr(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	return l.Addr().String()
}

// bootstrap goes the way of three new stores.
func bootstrap(t *testing.T, c *client.Client) *metapb.Region {
	t.Helper()
	ctx := t.Context()
	var stores []*metapb.Store
	for range 3 {
		id, err := c.AllocID(ctx, 1)
		require.NoError(t, err)
		s := &metapb.Store{Id: id, Address: fmt.Sprintf("127.0.0.1:%d", 20000+id), XXX_unrecognized: kind.AppendLevel(nil, kind.Level)}
		require.NoError(t, c.PutStore(ctx, s))
		stores = append(stores, s)
	}
	first, err := c.AllocID(ctx, 4)
	require.NoError(t, err)
	region := &metapb.Region{Id: first, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
	for i, s := range stores {
		region.Peers = append(region.Peers, &metapb.Peer{Id: first + 1 + uint64(i), StoreId: s.Id})
	}
	require.NoError(t, c.Bootstrap(ctx, stores[0], region))
	return region
}

func TestStoresBootstrapTheirCluster(t *testing.T) {
	s := startServer(t, t.TempDir(), "127.0.0.1:0")
	c, ctx := connect(t, "http://"+s.Addr(), s.Addr()), t.Context()
	require.Equal(t, s.ClusterID(), c.ClusterID())
	yes, err := c.IsBootstrapped(ctx)
	require.NoError(t, err)
	require.False(t, yes)
	_, err = c.GetRegion(ctx, nil)
	require.ErrorAs(t, err, new(*client.NotBootstrapped))
	conf, err := c.GetClusterConfig(ctx)
	require.NoError(t, err)
	require.Equal(t, uint32(3), conf.MaxPeerCount)

	region := bootstrap(t, c)
	yes, err = c.IsBootstrapped(ctx)
	require.NoError(t, err)
	require.True(t, yes)
	all, err := c.GetAllStores(ctx)
	require.NoError(t, err)
	require.Len(t, all, 3)
	require.ErrorAs(t, c.Bootstrap(ctx, all[0], region), new(*client.AlreadyBootstrapped))
	got, err := c.GetRegion(ctx, []byte("k"))
	require.NoError(t, err)
	require.Equal(t, &client.Region{Meta: region}, got)
	got, err = c.GetRegionByID(ctx, region.Id)
	require.NoError(t, err)
	require.Equal(t, region, got.Meta)
	got, err = c.GetPrevRegion(ctx, []byte("k"))
	require.NoError(t, err)
	require.Nil(t, got)
	scan, err := c.ScanRegions(ctx, nil, nil, 10)
	require.NoError(t, err)
	require.Equal(t, []*client.Region{{Meta: region}}, scan)

	store, err := c.GetStore(ctx, all[1].Id)
	require.NoError(t, err)
	require.Equal(t, all[1].Address, store.Address)
	_, err = c.GetStore(ctx, 5000)
	require.ErrorAs(t, err, new(*client.StoreNotFound))
	require.ErrorAs(t, c.PutStore(ctx, &metapb.Store{Id: 5000, Address: "x:1"}), new(*client.Refused))
	beat, err := c.StoreHeartbeat(ctx, &pdpb.StoreStats{StoreId: all[0].Id}, nil)
	require.NoError(t, err)
	require.NotEmpty(t, beat.ClusterVersion)
	_, err = c.AllocID(ctx, 0)
	require.Error(t, err)
}

// Ids that are taken together follow on each other, whoever else takes some.
func TestIdsTakenTogetherAreConsecutive(t *testing.T) {
	s := startServer(t, t.TempDir(), "127.0.0.1:0")
	c := connect(t, s.Addr())
	var mu sync.Mutex
	given := make(map[uint64]bool)
	var all sync.WaitGroup
	for range 3 { // each further caller makes all start over much more often
		all.Go(func() {
			for range 20 {
				first, err := c.AllocID(context.Background(), 3)
				mu.Lock()
				for i := range uint64(3) {
					if err != nil || given[first+i] {
						t.Errorf("id %d again, %v", first+i, err)
					}
					given[first+i] = true
				}
				mu.Unlock()
			}
		})
	}
	all.Wait()
}

func TestCallersShareTheTimestampStream(t *testing.T) {
	s := startServer(t, t.TempDir(), "127.0.0.1:0")
	c := connect(t, s.Addr())
	var mu sync.Mutex
	given := make(map[int64]bool)
	var all sync.WaitGroup
	for g := range 16 {
		all.Go(func() {
			last := int64(0)
			for range 200 {
				count := uint32(1 + g%3)
				physical, logical, err := c.GetTSBatch(context.Background(), count)
				now := physical<<18 | logical
				mu.Lock()
				for i := range int64(count) {
					if err != nil || given[now-i] || now-i <= last {
						t.Errorf("timestamp %d again or not after %d: %v", now-i, last, err)
					}
					given[now-i] = true
				}
				mu.Unlock()
				last = now
			}
		})
	}
	all.Wait()
	for _, count := range []uint32{0, 10_001} {
		_, _, err := c.GetTSBatch(t.Context(), count)
		require.Error(t, err)
	}
}

// The scheduler goes and comes back, and so does everything that was under way.
func TestClientOutlivesTheScheduler(t *testing.T) {
	dir, addr := t.TempDir(), freeAddr(t)
	s := startServer(t, dir, addr)
	c, ctx := connect(t, addr), t.Context()
	region := bootstrap(t, c)
	p, l, err := c.GetTS(ctx)
	require.NoError(t, err)
	before := p<<18 | l
	id, err := c.AllocID(ctx, 1)
	require.NoError(t, err)

	reconnected := make(chan struct{}, 10)
	beats := c.Heartbeats(ctx, func(*pdpb.RegionHeartbeatResponse) {})
	defer beats.Close()
	beats.OnReconnect(func() { reconnected <- struct{}{} })
	report := func(leader int) *pdpb.RegionHeartbeatRequest {
		return &pdpb.RegionHeartbeatRequest{Region: region, Leader: region.Peers[leader], Term: 6}
	}
	beats.Send(report(0))
	awaitLeader(t, c, region.Peers[0].Id)

	require.NoError(t, s.Close(ctx))
	type answer struct {
		ts  int64
		id  uint64
		err error
	}
	answers := make(chan answer)
	go func() { // these wait for it
		p, l, err := c.GetTS(ctx)
		answers <- answer{ts: p<<18 | l, err: err}
	}()
	go func() {
		id, err := c.AllocID(ctx, 1)
		answers <- answer{id: id, err: err}
	}()
	startServer(t, dir, addr)
	for range 2 {
		a := <-answers
		require.NoError(t, a.err)
		require.True(t, a.ts > before || a.id > id)
	}
	<-reconnected
	beats.Send(report(1))
	awaitLeader(t, c, region.Peers[1].Id)
}

func awaitLeader(t *testing.T, c *client.Client, peer uint64) {
	t.Helper()
	wait.Until(t, "the scheduler knows the leader", func() bool {
		r, err := c.GetRegion(t.Context(), nil)
		return err == nil && r.Leader.GetId() == peer
	})
}

func TestRefusedReportsAreHandedBack(t *testing.T) {
	s := startServer(t, t.TempDir(), "127.0.0.1:0")
	c := connect(t, s.Addr())
	region := bootstrap(t, c)
	refused := make(chan *pdpb.RegionHeartbeatResponse, 10)
	beats := c.Heartbeats(t.Context(), func(r *pdpb.RegionHeartbeatResponse) { refused <- r })
	defer beats.Close()
	beats.Send(&pdpb.RegionHeartbeatRequest{Region: region, Leader: region.Peers[0], Term: 7})
	awaitLeader(t, c, region.Peers[0].Id)
	beats.Send(&pdpb.RegionHeartbeatRequest{Region: region, Leader: region.Peers[1], Term: 6})
	r := <-refused
	require.Contains(t, r.Header.Error.Message, "stale")
	require.Equal(t, region.Id, r.RegionId)
}

// A store starts before its scheduler does.
func TestClientWaitsForTheScheduler(t *testing.T) {
	addr := freeAddr(t)
	made := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		c, err := client.New(ctx, []string{addr}, client.Options{})
		if err == nil {
			c.Close()
		}
		made <- err
	}()
	startServer(t, t.TempDir(), addr)
	require.NoError(t, <-made)
}

func TestNobodyThere(t *testing.T) {
	addr := freeAddr(t)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := client.New(ctx, []string{addr}, client.Options{Logger: slog.New(slog.DiscardHandler)})
	var away *client.Unavailable
	require.ErrorAs(t, err, &away)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.Equal(t, []string{addr}, away.Endpoints)
	for _, bad := range [][]string{nil, {""}, {"host"}, {"http://"}, {"a b:1"}, {"host:1", ":"}} {
		_, err := client.New(t.Context(), bad, client.Options{})
		require.ErrorContains(t, err, "scheduler: ", bad)
	}
}

// electing is a member that knows no leader yet.
type electing struct{ pdpb.UnimplementedPDServer }

func (*electing) GetMembers(context.Context, *pdpb.GetMembersRequest) (*pdpb.GetMembersResponse, error) {
	return nil, status.Error(codes.Unavailable, "no leader")
}

// One member that TLS keeps us from is no reason to give up while another one has no leader yet.
func TestFailFastWaitsForMembersThatAnswer(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	g := grpc.NewServer(codec.ServerOption())
	pdpb.RegisterPDServer(g, new(electing))
	var served sync.WaitGroup
	served.Go(func() { _ = g.Serve(l) }) // ends with Stop
	defer served.Wait()
	defer g.Stop()

	c := server.DefaultConfig()
	c.DataDir, c.ClientURLs, c.StatusAddr = t.TempDir(), "https://127.0.0.1:0", ""
	c.Security = securitytest.New(t).Write(t, t.TempDir(), "scheduler", -time.Hour, time.Hour)
	secure, err := server.Start(t.Context(), server.Options{Config: c})
	require.NoError(t, err)
	defer func() { require.NoError(t, secure.Close(context.Background())) }()

	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err = client.New(ctx, []string{l.Addr().String(), secure.Addr()}, client.Options{FailFast: true})
	require.ErrorIs(t, err, context.DeadlineExceeded)
	_, err = client.New(t.Context(), []string{secure.Addr()}, client.Options{FailFast: true})
	require.ErrorAs(t, err, new(*security.HandshakeError))
	var away *client.Unavailable
	require.ErrorAs(t, err, &away)
	require.NotContains(t, away.Unwrap(), nil)
}

// A scheduler behind a forwarded port advertises an address that is right elsewhere. The
// client goes on with the one that answers.
func TestAdvertisedAddress(t *testing.T) {
	other, given, reachable := startServer(t, t.TempDir(), "127.0.0.1:0"), freeAddr(t), freeAddr(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	for name, advertised := range map[string]string{"nobody": freeAddr(t), "silence": silent.Addr().String(), "another cluster": other.Addr()} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := startAdvertising(t, dir, given, "http://"+advertised)
			c := connect(t, given)
			for range 2 {
				_, err := c.AllocID(t.Context(), 1)
				require.NoError(t, err)
				_, _, err = c.GetTS(t.Context())
				require.NoError(t, err)
				addr, err := c.LeaderAddr(t.Context())
				require.NoError(t, err)
				require.Equal(t, given, addr)
				require.NoError(t, s.Close(t.Context()))
				s = startAdvertising(t, dir, given, "http://"+advertised)
			}
			require.NoError(t, s.Close(t.Context()))
		})
	}

	startServer(t, t.TempDir(), reachable)
	_, port, err := net.SplitHostPort(reachable)
	require.NoError(t, err)
	addr, err := connect(t, "localhost:"+port).LeaderAddr(t.Context())
	require.NoError(t, err)
	require.Equal(t, reachable, addr, "the advertised address is preferred")
}

func TestAnotherClusterIsNotTakenForOurs(t *testing.T) {
	addr := freeAddr(t)
	s := startServer(t, t.TempDir(), addr)
	c := connect(t, addr)
	lost := connect(t, addr)
	require.NoError(t, s.Close(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := lost.AllocID(ctx, 1) // has no leader any more, and looks for one below
	require.ErrorAs(t, err, new(*client.Unavailable))

	other := startServer(t, t.TempDir(), addr)
	told, err := client.Open([]string{addr}, client.Options{ClusterID: s.ClusterID()})
	require.NoError(t, err)
	defer told.Close()
	_, err = told.GetAllStores(t.Context())
	var mismatch *client.ClusterMismatch
	require.ErrorAs(t, err, &mismatch)
	require.Equal(t, other.ClusterID(), mismatch.Found)
	for _, c := range []*client.Client{c, lost, told} {
		_, err = c.AllocID(t.Context(), 1)
		require.ErrorAs(t, err, new(*client.ClusterMismatch))
		_, _, err = c.GetTS(t.Context())
		require.ErrorAs(t, err, new(*client.ClusterMismatch))
	}
}

func TestCloseEndsWhatWaits(t *testing.T) {
	addr := freeAddr(t)
	s := startServer(t, t.TempDir(), addr)
	c := connect(t, addr)
	_, _, err := c.GetTS(t.Context())
	require.NoError(t, err)
	c.Heartbeats(t.Context(), func(*pdpb.RegionHeartbeatResponse) {})
	require.NoError(t, s.Close(t.Context()))
	ended := make(chan error, 2)
	go func() { _, err := c.AllocID(context.Background(), 1); ended <- err }()
	go func() { _, _, err := c.GetTS(context.Background()); ended <- err }()
	c.Close()
	for range 2 {
		require.Error(t, <-ended)
	}
}

func TestSplitIsAskedForAndReported(t *testing.T) {
	s := startServer(t, t.TempDir(), "127.0.0.1:0")
	c, ctx := connect(t, s.Addr()), t.Context()
	region := bootstrap(t, c)
	ids, err := c.AskBatchSplit(ctx, region, 2)
	require.NoError(t, err)
	require.Len(t, ids, 2)
	seen := map[uint64]bool{region.Id: true}
	parts := make([]*metapb.Region, 3)
	for i, key := range []string{"d", "m"} {
		part := &metapb.Region{Id: ids[i].NewRegionId, EndKey: []byte(key), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 3}}
		for j, id := range append(ids[i].NewPeerIds, part.Id) {
			require.False(t, seen[id], "id %d is given twice", id)
			seen[id] = true
			if j < len(region.Peers) {
				part.Peers = append(part.Peers, &metapb.Peer{Id: id, StoreId: region.Peers[j].StoreId})
			}
		}
		parts[i] = part
	}
	parts[1].StartKey = []byte("d")
	parts[2] = &metapb.Region{Id: region.Id, StartKey: []byte("m"), Peers: region.Peers, RegionEpoch: parts[0].RegionEpoch}
	require.NoError(t, c.ReportBatchSplit(ctx, parts))
	scan, err := c.ScanRegions(ctx, nil, nil, 0)
	require.NoError(t, err)
	require.Len(t, scan, 3)

	_, err = c.AskBatchSplit(ctx, region, 1)
	require.ErrorAs(t, err, new(*client.Refused), "it is older than its parts")
	_, err = c.AskBatchSplit(ctx, parts[0], 0)
	require.ErrorAs(t, err, new(*client.Refused))
	require.ErrorAs(t, c.ReportBatchSplit(ctx, parts[1:1]), new(*client.Refused))
}
