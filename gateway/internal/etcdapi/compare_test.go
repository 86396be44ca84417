package etcdapi_test

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

var (
	seedFlag = flag.Uint64("seed", 0, "the seed of the random requests; random if 0")
	episodes = flag.Int("episodes", 8, "the number of random requests, in hundreds")
)

// In the gateways that run in this process, a few keys are enough for all that large ranges use.
func init() {
	etcdstore.UsualThresholds = etcdstore.Thresholds{
		ShortCount: 1, CountStep: 2, RecentBytes: 1 << 10, ListAfterBytes: 300, ListBytes: 600, KeptDeletionBytes: 1,
	}
}

// comparison sends each request to an etcd and to one of the gateways.
type comparison struct {
	*deployment
	*generator
	etcd     *grpc.ClientConn
	outcomes map[string]int

	pairs        []watchPair    // one for each gateway
	changesTwice map[int64]bool // shared by their recorders of etcd
}

func newComparison(d *deployment, seed uint64) *comparison {
	return &comparison{
		deployment: d, etcd: startEtcd(d.t), outcomes: map[string]int{}, changesTwice: map[int64]bool{},
		generator: &generator{Rand: rand.New(rand.NewPCG(seed, 0)), revision: 1},
	}
}

// same requires equal responses or errors, and returns them.
func (c *comparison) same(request proto.Message) (response, error) {
	c.t.Helper()
	got, err := c.send(c.IntN(len(c.clients)), request)
	return c.check(request, got, err)
}

func (c *comparison) send(gateway int, request proto.Message) (response, error) {
	conn := c.clients[gateway].ActiveConnection()
	if mayBeStale(request) {
		if _, err := invoke(c.ctx, conn, &pb.RangeRequest{Key: []byte("a")}); err != nil {
			return nil, err
		}
	}
	return invoke(c.ctx, conn, request)
}

// check sends a request to etcd, requires the result that a gateway gave, and returns that result.
func (c *comparison) check(request proto.Message, got response, err error) (response, error) {
	c.t.Helper()
	want, wantErr := invoke(c.ctx, c.etcd, request)
	require.Equal(c.t, fmt.Sprint(wantErr), fmt.Sprint(err), "%T %.3000v", request, request)
	c.outcomes[cmp.Or(status.Convert(err).Message(), "success")]++
	if err != nil {
		return nil, err
	}

	if !proto.Equal(normalized(want), normalized(got)) {
		c.t.Fatalf("%T %.3000v\netcd:    %.3000v\ngateway: %.3000v", request, request, want, got)
	}
	c.revision = got.GetHeader().GetRevision()
	return got, nil
}

func mayBeStale(request proto.Message) bool {
	switch r := request.(type) {
	case interface{ GetSerializable() bool }:
		return r.GetSerializable()
	case *pb.TxnRequest:
		return txn.IsTxnSerializable(r)
	}
	return false
}

// normalized removes what differs between two runs of etcd too.
func normalized(r response) response {
	if h := r.GetHeader(); h != nil {
		h.ClusterId, h.MemberId, h.RaftTerm = min(h.ClusterId, 1), min(h.MemberId, 1), min(h.RaftTerm, 1)
	}

	switch r := r.(type) {
	case *pb.LeaseTimeToLiveResponse:
		slices.SortFunc(r.Keys, bytes.Compare)
		if r.TTL > r.GrantedTTL/2 && r.TTL <= r.GrantedTTL {
			r.TTL = r.GrantedTTL
		}
	case *pb.LeaseLeasesResponse:
		slices.SortFunc(r.Leases, func(a, b *pb.LeaseStatus) int { return cmp.Compare(a.ID, b.ID) })
	}
	return r
}

// compact avoids a revision that changes a key twice. etcd would lose one of the two changes,
// while a gateway keeps the revision whole.
func (c *comparison) compact(revision int64) {
	for c.changesTwice[revision] {
		revision--
	}
	if _, err := c.same(&pb.CompactionRequest{Revision: revision, Physical: true}); err == nil {
		c.compacted = revision
	}
}

// awaitTrim compacts, and waits until the journal is folded and has lost an entry.
func (c *comparison) awaitTrim() {
	c.compact((c.compacted + c.revision + 1) / 2)

	observer := etcdstore.Open(etcdstore.Options{Client: c.kv})
	defer observer.Close()
	wait.Until(c.t, "the journal is folded and trimmed", func() bool {
		_, _, err := observer.Events(c.ctx, c.compacted-1)
		return errors.Is(err, rpctypes.ErrGRPCCompacted) && observer.Stats().TailBytes == 0
	})
}

// episode creates watches, sends random requests, and compares what the watches have received.
func (c *comparison) episode(midway func()) (events int) {
	for range 8 {
		pick(c.generator, c.pairs...).create(c.watch())
	}

	started := c.revision + maxFutureStart
	for n := 0; n < 50 || c.revision < started; n++ {
		_, _ = c.same(c.request())
	}
	midway()
	for range 50 {
		_, _ = c.same(c.request())
	}

	for _, pair := range c.pairs {
		events += pair.compare(c.revision)
		for _, id := range append(slices.Sorted(maps.Keys(pair[0].open)), 1+c.Int64N(20)) {
			if id != 0 && c.oneIn(3) {
				pair.cancel(id)
			}
		}
	}
	return events
}

func TestRandomRequests(t *testing.T) {
	t.Parallel()
	seed := cmp.Or(*seedFlag, rand.Uint64())
	t.Logf("repeat with -seed %d -episodes %d", seed, *episodes)
	newComparison(deploy(t), seed).runEpisodes(func(int) {})
}

// watchAll opens a pair of streams, whose watch 0 has all keys.
func (c *comparison) watchAll(gateway int, from int64) watchPair {
	pair := watchPair{c.recordWatches(c.etcd), c.recordWatches(c.clients[gateway].ActiveConnection())}
	pair[0].changesTwice = c.changesTwice
	pair.create(&pb.WatchCreateRequest{RangeEnd: []byte{0}, PrevKv: true, StartRevision: from})
	return pair
}

// runEpisodes calls midway in each episode, when all of its watches have started.
func (c *comparison) runEpisodes(midway func(episode int)) {
	for gateway := range c.clients {
		c.pairs = append(c.pairs, c.watchAll(gateway, 0))
	}

	events := 0
	for n := range *episodes {
		events += c.episode(func() {
			if n%4 == 0 {
				_, _ = c.same(c.largeDeletion())
			}
			midway(n)
		})

		// etcd reads prev_kv when it sends an event, so only a compaction between two episodes has
		// a definite result.
		if n%50 == 3 && !testing.Short() {
			c.awaitTrim()
		} else if c.oneIn(4) {
			c.compact(c.someRevision())
		}
	}

	c.t.Logf("%d revisions, %d events", c.revision, events)
	for _, outcome := range slices.Sorted(maps.Keys(c.outcomes)) {
		c.t.Logf("%7d %s", c.outcomes[outcome], outcome)
	}
}

// TestChosenRequests compares the cases that random requests seldom or never reach.
func TestChosenRequests(t *testing.T) {
	t.Parallel()
	c := newComparison(deploy(t), 1)
	for _, part := range []struct {
		name string
		run  func()
	}{
		{"checks", c.compareChecks}, {"locks", c.compareLocks}, {"fragments", c.compareFragments},
	} {
		t.Run(part.name, func(t *testing.T) {
			c.t = t
			part.run()
		})
	}
}

func (c *comparison) compareChecks() {
	key, large := []byte("k"), make([]byte, 1536<<10)
	get, put, del := &pb.RangeRequest{Key: key}, &pb.PutRequest{Key: key}, &pb.DeleteRangeRequest{Key: key}
	then := func(requests ...proto.Message) *pb.TxnRequest {
		return &pb.TxnRequest{Success: operations(requests...)}
	}
	gets := func(n int) *pb.TxnRequest { return &pb.TxnRequest{Success: slices.Repeat(operations(get), n)} }

	for i, test := range []struct {
		request proto.Message
		want    error
	}{
		{&pb.RangeRequest{}, rpctypes.ErrGRPCEmptyKey},
		{&pb.PutRequest{}, rpctypes.ErrGRPCEmptyKey},
		{&pb.DeleteRangeRequest{}, rpctypes.ErrGRPCEmptyKey},
		{&pb.TxnRequest{Compare: []*pb.Compare{{}}}, rpctypes.ErrGRPCEmptyKey},
		{then(nil), rpctypes.ErrGRPCKeyNotFound},
		{&pb.PutRequest{Key: key, IgnoreValue: true}, rpctypes.ErrGRPCKeyNotFound},
		{&pb.PutRequest{Key: key, Value: key, IgnoreValue: true}, rpctypes.ErrGRPCValueProvided},
		{&pb.PutRequest{Key: key, Lease: 9, IgnoreLease: true}, rpctypes.ErrGRPCLeaseProvided},
		{&pb.PutRequest{Key: key, Lease: 9}, rpctypes.ErrGRPCLeaseNotFound},

		// The evaluator would panic on these.
		{&pb.RangeRequest{Key: key, SortTarget: 5}, rpctypes.ErrGRPCInvalidSortOption},
		{then(put, then(&pb.RangeRequest{Key: key, SortTarget: -1})), rpctypes.ErrGRPCInvalidSortOption},
		{then(put, &pb.RangeRequest{Key: key, Revision: 99}), rpctypes.ErrGRPCFutureRev},

		{gets(128), nil},
		{gets(129), rpctypes.ErrGRPCTooManyOps},
		{then(gets(126), gets(126)), nil},
		{then(get, gets(127)), rpctypes.ErrGRPCTooManyOps},

		{then(put, put), rpctypes.ErrGRPCDuplicateKey},
		{then(put, &pb.DeleteRangeRequest{Key: []byte("a"), RangeEnd: []byte("z")}), rpctypes.ErrGRPCDuplicateKey},
		{then(put, then(del)), rpctypes.ErrGRPCDuplicateKey},
		{then(then(del), then(put)), rpctypes.ErrGRPCDuplicateKey},
		{then(then(put), then(del)), nil},
		{then(&pb.DeleteRangeRequest{Key: key, RangeEnd: []byte{0}}, put), nil},
		{then(del, del), nil},
		{then(get, &pb.TxnRequest{Success: operations(put), Failure: operations(put)}), nil},

		// The size of etcd's envelope varies by a byte with the member's id.
		{&pb.PutRequest{Key: key, Value: large[25:]}, nil},
		{&pb.PutRequest{Key: key, Value: large[22:]}, rpctypes.ErrGRPCRequestTooLarge},
		{&pb.DeleteRangeRequest{Key: large}, rpctypes.ErrGRPCRequestTooLarge},
		{then(&pb.PutRequest{Key: key, Value: large}), rpctypes.ErrGRPCRequestTooLarge},
		{then(&pb.RangeRequest{Key: large}), nil},
	} {
		_, err := c.same(test.request)
		require.ErrorIs(c.t, err, test.want, "case %d", i)
	}
}

func (c *comparison) compareLocks() {
	name := []byte("name")
	leader := &v3electionpb.LeaderKey{Name: name, Key: []byte("name/1"), Rev: c.revision + 1, Lease: 1}
	for _, request := range []proto.Message{
		&v3lockpb.LockRequest{Name: name, Lease: 1},
		&v3electionpb.CampaignRequest{Name: name, Lease: 1},
		&v3electionpb.LeaderRequest{Name: name},
		&v3electionpb.ProclaimRequest{},
		&v3electionpb.ResignRequest{},
		&v3lockpb.UnlockRequest{},
		&pb.LeaseGrantRequest{ID: 1, TTL: 7200},

		&v3electionpb.CampaignRequest{Name: name, Lease: 1, Value: []byte("a")},
		&v3electionpb.CampaignRequest{Name: name, Lease: 1, Value: []byte("b")},
		&v3electionpb.ProclaimRequest{Leader: leader, Value: []byte("c")},
		&v3electionpb.LeaderRequest{Name: name},
		&v3electionpb.ResignRequest{Leader: leader},
		&v3electionpb.ProclaimRequest{Leader: leader},

		// Repeating this would take a revision, unlike in etcd; see waiter.
		&v3lockpb.LockRequest{Name: name, Lease: 1},
		&v3lockpb.UnlockRequest{Key: leader.Key},
		&v3lockpb.UnlockRequest{Key: leader.Key},
	} {
		_, _ = c.same(request)
	}
}

// compareFragments deletes 3 MiB in one revision, which only a watch with fragments gets in parts.
func (c *comparison) compareFragments() {
	for i := range byte(5) {
		_, err := c.same(&pb.PutRequest{Key: []byte{'f', i}, Value: make([]byte, 600<<10)})
		require.NoError(c.t, err)
	}

	pair := watchPair{c.recordWatches(c.etcd), c.recordWatches(c.clients[0].ActiveConnection())}
	for _, fragment := range []bool{false, true} {
		pair.create(&pb.WatchCreateRequest{RangeEnd: []byte{0}, PrevKv: true, Fragment: fragment})
	}
	_, err := c.same(&pb.DeleteRangeRequest{Key: []byte("f"), RangeEnd: []byte("g")})
	require.NoError(c.t, err)

	for _, side := range pair {
		var parts []string
		for range 3 {
			r := <-side.responses
			parts = append(parts, fmt.Sprint(r.GetWatchId(), len(r.GetEvents()), r.GetFragment()))
		}
		require.ElementsMatch(c.t, []string{"0 5 false", "1 3 true", "1 2 false"}, parts)
	}
}
