package etcdapi_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/tests/etcd/faults"
)

var faultRounds = flag.Int("fault-rounds", 0, "how often TestRequestsUnderFaults goes through its faults; 0 skips it")

// faultyComparison compares a production cluster with an etcd that has no faults.
type faultyComparison struct {
	*comparison
	keyspace *faults.Keyspace
}

func TestRequestsUnderFaults(t *testing.T) {
	if *faultRounds == 0 {
		t.Skip("run make campaign NAME=etcd-compare")
	}
	seed := cmp.Or(*seedFlag, rand.Uint64())
	k := faults.Start(t, seed).Keyspace()
	d := &deployment{t: t, ctx: t.Context(), kv: k.Rows}
	for _, endpoint := range k.Endpoints {
		d.clients = append(d.clients, k.Client(endpoint))
	}
	c := faultyComparison{newComparison(d, seed), k}

	var planned []func()
	for _, f := range slices.Repeat(append(faults.Takeovers(0), faults.Kill.For(0, faults.OneGateway)), *faultRounds) {
		planned = append(planned, func() { c.interruptRequests(f) }, func() { c.sendDuring(f) })
	}
	c.Shuffle(len(planned), func(i, j int) { planned[i], planned[j] = planned[j], planned[i] })

	interval := *episodes / len(planned)
	require.Positive(t, interval, "each of the %d faults needs an episode", len(planned))
	c.runEpisodes(func(episode int) {
		if (episode+1)%interval == 0 && len(planned) > 0 {
			planned[0]()
			planned = planned[1:]
		}
	})
}

// sendDuring starts a fault between two requests. After the takeover, the gateways that run
// must respond exactly as etcd does.
func (c faultyComparison) sendDuring(f faults.Fault) {
	var hit []int
	require.NoError(c.t, c.keyspace.Inject(c.ctx, f, func(o faults.Outage) {
		hit = o.Hit
		for range 100 {
			request := c.request()
			got, err := c.send(pick(c.generator, o.Serving...), request)
			_, _ = c.check(request, got, err)
		}
	}))

	for _, killed := range hit {
		c.reconnect(killed)
	}
}

// interruptRequests sends requests to all gateways while a fault begins, until the fault has ended
// or has made a request fail.
func (c faultyComparison) interruptRequests(f faults.Fault) {
	// On slow links, a fault more often comes between a write's commit and its response.
	cluster := c.keyspace.Cluster
	cluster.DelayZones(20*time.Millisecond, cluster.Hosts[0])
	defer cluster.DelayZones(0, cluster.Hosts[0])

	var hit []int
	var serving int
	ended := make(chan error, 1)
	go func() {
		ended <- c.keyspace.Inject(c.ctx, f, func(o faults.Outage) { hit, serving = o.Hit, o.Serving[0] })
	}()

	var request proto.Message
	var gateway int
	var failure error
	for len(ended) == 0 && failure == nil {
		gateway, request = c.IntN(len(c.clients)), c.request()
		got, err := c.send(gateway, request)
		if isOutcomeUnknown(err) || status.Code(err) == codes.Unavailable {
			failure = err
		} else {
			_, _ = c.check(request, got, err)
		}
	}
	require.NoError(c.t, <-ended)

	// The fault has ended, so the outcome is final. If the old sequencer still carried out a forwarded
	// write, the next responses would differ from etcd's.
	if failure != nil {
		applied := c.resolve(request, serving)
		c.t.Logf("%T at gateway-%d: %v; applied: %v", request, gateway+1, failure, applied)

		if !isOutcomeUnknown(failure) && !slices.Contains(hit, gateway) {
			require.False(c.t, applied, "clients repeat a write after Unavailable")
		}
	}
	for _, killed := range hit {
		c.reconnect(killed)
	}
}

func isOutcomeUnknown(err error) bool {
	return status.Code(err) == codes.Unknown && rpctypes.Error(err) == rpctypes.ErrTimeout
}

// resolve finds the outcome of a failed request, which etcd has not got yet. The keyspace must be
// exactly as etcd is either before or after that request.
func (c faultyComparison) resolve(request proto.Message, gateway int) (applied bool) {
	got := c.contents(c.clients[gateway].ActiveConnection())
	if got == c.contents(c.etcd) {
		return false
	}

	want, err := invoke(c.ctx, c.etcd, request)
	require.NoError(c.t, err, "the keyspace has changed, but etcd rejects %T %v", request, request)
	require.Equal(c.t, c.contents(c.etcd), got, "after %T %v", request, request)
	c.revision = want.GetHeader().GetRevision()
	return true
}

// contents describes the revision, the keys and the leases.
func (c faultyComparison) contents(conn *grpc.ClientConn) (text string) {
	everyKey := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	for _, request := range []proto.Message{everyKey, &pb.LeaseLeasesRequest{}} {
		r, err := invoke(c.ctx, conn, request)
		require.NoError(c.t, err)
		text += fmt.Sprintln(normalized(r))
	}
	return text
}

// reconnect replaces the watches of a restarted gateway. Each must have received the beginning of
// what etcd has sent. The watch of all keys resumes after its last event.
func (c faultyComparison) reconnect(gateway int) {
	want, got := c.pairs[gateway][0], c.pairs[gateway][1]
	for r := range got.responses {
		got.record(r)
	}
	want.settle(c.revision)
	want.close()
	for id, log := range got.log {
		require.Equal(c.t, want.log[id][:min(len(log), len(want.log[id]))], log, "watch %d", id)
	}

	_, err := c.clients[gateway].Get(c.ctx, "a") // waits for the connection
	require.NoError(c.t, err)
	c.pairs[gateway] = c.watchAll(gateway, max(got.open[0], c.compacted)+1)
}
