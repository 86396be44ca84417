package roundtrips

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// A trap cuts a host off when it is about to commit a row with a prefix, so that its locks remain.
type trap struct {
	prefix byte
	sprung chan struct{}
}

type trappedStream struct {
	grpc.ClientStream
	host *host
}

func (h *host) onCalls(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	return trappedStream{stream, h}, err
}

func (s trappedStream) SendMsg(m any) error {
	frame, _ := m.(*tikvpb.BatchCommandsRequest)
	t := s.host.trap.Load()
	commits := func(req *tikvpb.BatchCommandsRequest_Request) bool {
		return slices.ContainsFunc(req.GetCommit().GetKeys(), func(key []byte) bool { return key[0] == t.prefix })
	}

	if t != nil && slices.ContainsFunc(frame.GetRequests(), commits) && s.host.trap.CompareAndSwap(t, nil) {
		s.host.toCluster.closeFor(time.Hour)
		s.host.toPeers.closeFor(time.Hour)
		close(t.sprung)
	}
	return s.ClientStream.SendMsg(m)
}

// hangInCommit returns when a host hangs with the locks of a large value, in the journal or in a fold.
func (h *host) hangInCommit(ctx context.Context, prefix byte, size int) {
	value := make([]byte, size)
	_, _ = rand.Read(value) // it never fails

	t := &trap{prefix: prefix, sprung: make(chan struct{})}
	h.trap.Store(t)
	go func() { _, _ = h.running.Load().Put(ctx, &pb.PutRequest{Key: []byte(rand.Text()), Value: value}) }()
	<-t.sprung
}

func (h *host) kill() {
	h.running.Load().kill()
	pass(roundTrip)
	h.toCluster.closeFor(0)
	h.toPeers.closeFor(0)
}

func TestDeathDuringALargeWriteIsBrief(t *testing.T) {
	const forwarded, notForwarded = 3 << 20, 5 << 20
	for name, c := range map[string]struct {
		protocol       client.Protocol
		prefix         byte
		size           int
		hangs, another bool // another gateway than the sequencer dies
		reads, writes  time.Duration
	}{
		"killed": {prefix: etcdrow.Journal, size: forwarded, reads: time.Second, writes: 2 * time.Second},
		"hangs":  {prefix: etcdrow.Journal, size: forwarded, hangs: true, reads: 3 * time.Second, writes: 4 * time.Second},
		"two phases": {
			protocol: client.TwoPhases, prefix: etcdrow.Journal, size: forwarded, reads: time.Second, writes: 2 * time.Second,
		},
		"fold":    {prefix: etcdrow.Fold, size: forwarded, reads: time.Second, writes: time.Second},
		"another": {prefix: etcdrow.Journal, size: notForwarded, another: true, reads: 3 * time.Second, writes: 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, cluster *cluster) {
				cluster.protocol = c.protocol
				g := startGateways(t, cluster)
				victim, others := g.roles()
				if c.another {
					victim, others[1] = others[1], victim
				}

				victim.hangInCommit(t.Context(), c.prefix, c.size)
				died := time.Now()
				within := func(limit time.Duration, what string, err error) {
					assert.NoError(t, err, what)
					assert.Less(t, time.Since(died), limit, what)
				}

				var restart sync.WaitGroup
				defer restart.Wait()
				if !c.hangs {
					victim.kill()
					g.start(victim)
					restart.Go(func() {
						_, err := victim.running.Load().Sync(t.Context())
						within(3*time.Second, "a read through the restarted gateway", err)
					})
				}

				_, err := others[0].running.Load().Range(t.Context(), &pb.RangeRequest{Key: []byte("k")})
				within(c.reads, "a read", err)
				for _, err = others[0].put(t.Context(), "k", 0); client.IsOutcomeUnknown(err); {
					_, err = others[0].put(t.Context(), "k", 0)
				}
				within(c.writes, "a write", err)
			})
		})
	}
}

// slowTxn returns a transaction that is too large to be forwarded, and reads for over five seconds.
func slowTxn() *pb.TxnRequest {
	txn := new(pb.TxnRequest)
	for n := range 10_000 {
		put := &pb.PutRequest{Key: fmt.Append(nil, "many/", n), Value: make([]byte, 450)}
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	}
	return txn
}

func TestSlowWriteSucceedsBesideABusySequencer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		sequencer, others := g.roles()
		busy, stop := context.WithTimeout(t.Context(), 45*time.Second)
		var writer sync.WaitGroup
		writer.Go(func() {
			pause, _ := keepWriting(busy, t, sequencer, "k")
			assert.Greater(t, pause, 5*time.Second, "the write is slower than any single claim")
		})
		defer writer.Wait()
		defer stop()

		_, err := others[0].running.Load().Txn(busy, slowTxn())
		require.NoError(t, err)

		written := time.Now()
		_, err = sequencer.put(t.Context(), "next", 0)
		require.NoError(t, err)
		require.Less(t, time.Since(written), time.Second, "the turn has ended")
	})
}

func TestLongTurnEndsWithItsGateway(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		sequencer, others := g.roles()
		slow := others[0].running.Load()
		go func() { _, _ = slow.Txn(slow.ctx, slowTxn()) }()

		killed := make(chan time.Time, 1)
		for began := time.Now(); len(killed) == 0; {
			require.Less(t, time.Since(began), time.Minute, "no write has had to wait")
			held := time.AfterFunc(3*time.Second, func() {
				killed <- time.Now()
				slow.kill()
				g.start(others[0])
			})
			_, err := sequencer.put(t.Context(), "k", 0)
			require.NoError(t, err)
			held.Stop()
		}
		require.Less(t, time.Since(<-killed), 3*time.Second)
	})
}
