package upgrade_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/failover"
	"github.com/flotillakv/flotilla/tests/process"
)

// load reads, writes and takes timestamps until its test ends. It keeps the first error that a client shows
// which tries again for as long as a user would wait.
type load struct {
	*client.Client
	ledger *cluster.Ledger
	order  failover.Order
	failed atomic.Pointer[error]
}

func (l *load) note(err error) {
	if err != nil {
		l.failed.CompareAndSwap(nil, &err)
	}
}

func (l *load) failure() error {
	if err := l.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Put implements cluster.KV.
func (l *load) Put(ctx context.Context, key, value []byte) error {
	err := l.Client.Put(ctx, key, value)
	l.note(err)
	return err
}

// startLoad returns the load and what ends it.
func startLoad(t *testing.T, c *process.Cluster) (l *load, stop func()) {
	t.Helper()
	l = &load{Client: dial(t, c), ledger: cluster.NewLedger()}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	var clients sync.WaitGroup
	clients.Go(func() { l.expire(ctx) })
	s, err := scheduler.New(within(t, time.Minute), c.Endpoints(), scheduler.Options{TLS: c.TLS})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	clients.Go(func() {
		for env.Real().Sleep(ctx, 2*time.Millisecond) == nil {
			l.note(l.timestamp(s))
		}
	})
	secured, err := cmp.Or(c.TLS, new(security.TLS)).Credentials(slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	for _, addr := range c.Endpoints() {
		clients.Go(func() { l.stayWith(ctx, addr, s.ClusterID(), grpc.WithTransportCredentials(secured)) })
	}
	for id := range 4 {
		clients.Go(func() { l.ledger.Writer(ctx, l, id, 50, rand.New(rand.NewPCG(1, uint64(id)))) })
		clients.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				_, _, err := l.Get(context.WithoutCancel(ctx), fmt.Appendf(nil, "ledger/%02d/%03d", id, n%50))
				l.note(err)
			}
		})
	}
	stop = sync.OnceFunc(func() {
		cancel()
		clients.Wait()
	})
	t.Cleanup(stop)
	return l, stop
}

// timestamp takes one, and checks its order.
func (l *load) timestamp(s *scheduler.Client) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	call := l.order.Begin()
	physical, logical, err := s.GetTS(ctx)
	if err != nil {
		call.Fail()
		return err
	}
	return call.End(uint64(physical<<18|logical), 1)
}

// stayWith checks the timestamps of one scheduler. Package client would hide those that go back.
func (l *load) stayWith(ctx context.Context, addr string, clusterID uint64, credentials grpc.DialOption) {
	stream := func() error {
		conn, err := network.Dial(addr, credentials)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }() // the stream has ended
		tso, err := pdpb.NewPDClient(conn).Tso(ctx)
		for ; err == nil; err = env.Real().Sleep(ctx, 2*time.Millisecond) {
			call := l.order.Begin()
			_ = tso.Send(&pdpb.TsoRequest{Header: &pdpb.RequestHeader{ClusterId: clusterID}, Count: 1}) // Recv returns the reason
			resp, err := tso.Recv()
			if err != nil {
				call.Fail()
				return err
			}
			l.note(call.End(uint64(resp.Timestamp.Physical<<18|resp.Timestamp.Logical), 1))
		}
		return err
	}
	for env.Real().Sleep(ctx, 100*time.Millisecond) == nil {
		_ = stream() // it is down, or does not lead
	}
}

// expire writes values that live for a second, among the keys of the ledger.
func (l *load) expire(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		key := fmt.Appendf(nil, "ledger/%02d/%03d/brief/%d", n%4, n%50, n%1000)
		l.note(l.PutTTL(context.WithoutCancel(ctx), key, []byte("v"), time.Second))
	}
}

// settled waits until the values of expire have expired, and returns the number of the others.
func (l *load) settled(t *testing.T) (live int) {
	t.Helper()
	wait.Until(t, "the expired keys are gone", func() bool {
		rows, err := l.Scan(within(t, time.Minute), client.Scan{KeyOnly: true})
		live = len(rows)
		return err == nil && !slices.ContainsFunc(rows, func(p client.Pair) bool { return bytes.Contains(p.Key, []byte("brief")) })
	})
	return live
}
