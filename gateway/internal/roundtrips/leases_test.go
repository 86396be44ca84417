package roundtrips

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

var (
	seed        = flag.Uint64("seed", 1, "of the faults and the holders of leases")
	faultRounds = flag.Int("fault-rounds", 1, "how often the test of leases goes through all faults")
)

// leaseHistory has what holders were promised, and what watchers saw.
type leaseHistory struct {
	*gateways

	mu       sync.Mutex
	promised map[int64]time.Time // the sending of the last successful request, plus the time to live
	ended    map[int64]time.Time // when any gateway first had the deletion of the lease's key
}

// An observer gets the events that a host has reported for the revisions in [from, next).
type observer func(h *host, from, next int64, events []*mvccpb.Event)

// watchLeases checks at the end of the test that no lease has ended before a promised time. That also
// rules out a successful renewal of a lease that had ended. The observers get the events of all gateways.
func watchLeases(g *gateways, observers ...observer) *leaseHistory {
	l := &leaseHistory{gateways: g, promised: make(map[int64]time.Time), ended: make(map[int64]time.Time)}
	var watchers sync.WaitGroup
	for _, h := range g.hosts {
		watchers.Go(func() { l.watch(g.t.Context(), h, observers) })
	}

	g.t.Cleanup(func() {
		watchers.Wait()
		for id, ended := range l.ended {
			assert.LessOrEqual(g.t, l.promised[id].Sub(ended), time.Duration(0), "lease %x has ended early", id)
		}
	})
	return l
}

func (l *leaseHistory) watch(ctx context.Context, h *host, observers []observer) {
	for from := int64(1); ctx.Err() == nil; pass(roundTrip) {
		p := h.running.Load()
		events, next, err := p.Events(ctx, from) // after another error the gateway is down
		if errors.Is(err, rpctypes.ErrGRPCCompacted) {
			from = max(from, p.Head().Compacted)
		}
		if err != nil {
			continue
		}

		for _, e := range events {
			l.noteEvent(e)
		}
		for _, observe := range observers {
			observe(h, from, next, events)
		}
		from = next
	}
}

func (l *leaseHistory) noteEvent(e *mvccpb.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if e.Type == mvccpb.Event_DELETE && l.ended[e.PrevKv.Lease].IsZero() {
		l.ended[e.PrevKv.Lease] = time.Now()
	}
}

func (l *leaseHistory) promise(id int64, sent time.Time, ttl int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.promised[id] = sent.Add(time.Duration(ttl) * time.Second)
}

func (l *leaseHistory) hasEnded(id int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.ended[id].IsZero()
}

func (l *leaseHistory) countEnded() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.ended)
}

// grant returns a lease that has a key.
func (l *leaseHistory) grant(ctx context.Context, h *host, ttl int64) (id int64, _ error) {
	sent := time.Now()
	resp, err := h.running.Load().LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: ttl})
	if err != nil {
		return 0, err
	}

	l.promise(resp.ID, sent, resp.TTL)
	_, err = h.put(ctx, fmt.Sprint(resp.ID), resp.ID)
	return resp.ID, err
}

func (l *leaseHistory) renew(ctx context.Context, h *host, id int64) (alive bool, _ error) {
	sent := time.Now()
	renewed, err := h.running.Load().RenewLeases(ctx, []int64{id})
	if err != nil || renewed.TTLs[0] == 0 {
		return false, err
	}

	l.promise(id, sent, renewed.TTLs[0])
	return true, nil
}

// keepAlive renews a lease as etcd's client does. It leaves a gateway only if that is down, or reports
// that it has no leader.
func (l *leaseHistory) keepAlive(ctx context.Context, at int, id, ttl int64) {
	for ctx.Err() == nil {
		h := l.hosts[at%len(l.hosts)]
		brief, cancel := context.WithTimeout(ctx, time.Second)
		alive, err := l.renew(brief, h, id)
		cancel()

		switch {
		case err == nil && !assert.True(l.t, alive, "lease %x was renewed in time", id):
			return
		case err == nil:
			pass(time.Duration(ttl) * time.Second / 3)
		case h.running.Load().ctx.Err() != nil || h.running.Load().Head().Err != nil:
			at++
		}
		pass(roundTrip)
	}
}

// renewLate sends the renewals of one lease after another at about the time of their expiry.
func (l *leaseHistory) renewLate(ctx context.Context, h *host, random *rand.Rand, won, lost *atomic.Int64) {
	for ; ctx.Err() == nil; pass(roundTrip) {
		id, err := l.grant(ctx, h, 2)
		for alive := true; alive && err == nil; {
			pass(2*time.Second + time.Duration(random.IntN(1500))*time.Millisecond)
			if alive, err = l.renew(ctx, h, id); alive {
				won.Add(1)
			} else if err == nil {
				lost.Add(1)
			}
		}
	}
}

func TestNoLeaseEndsEarly(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		l := watchLeases(startGateways(t, c))
		ctx, stop := context.WithCancel(t.Context())
		defer stop()

		var holders sync.WaitGroup
		for n := range 9 {
			id, err := l.grant(ctx, l.hosts[n%3], 4)
			require.NoError(t, err)
			holders.Go(func() { l.keepAlive(ctx, n, id, 4) })
		}
		var won, lost atomic.Int64
		for n := range uint64(30) {
			holders.Go(func() { l.renewLate(ctx, l.hosts[n%3], rand.New(rand.NewPCG(*seed, n)), &won, &lost) })
		}

		random := rand.New(rand.NewPCG(0, *seed))
		for _, i := range random.Perm(*faultRounds * len(faults)) {
			pass(time.Duration(2000+random.IntN(8000)) * time.Millisecond)
			faults[i%len(faults)].strike(l.gateways, l.sequencer())
		}
		pass(5 * time.Second)
		stop()
		holders.Wait()

		t.Logf("-seed %d: %d late renewals have succeeded, and %d not", *seed, won.Load(), lost.Load())
		assert.Greater(t, min(won.Load(), lost.Load()), int64(10))
	})
}

func TestAbandonedLeaseEndsWhileTheSequencerKeepsChanging(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		const ttl = 15
		l := watchLeases(startGateways(t, c))
		for _, f := range slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return !f.orderly }) {
			id, err := l.grant(t.Context(), l.hosts[0], ttl)
			require.NoError(t, err)

			for abandoned := time.Now(); !l.hasEnded(id); pass(2 * time.Second) {
				require.Less(t, time.Since(abandoned), 3*ttl*time.Second, f.name)
				f.strike(l.gateways, l.sequencer())
			}
		}
	})
}

func TestRenewalsInMemoryWriteNothing(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		l := watchLeases(startGateways(t, c))
		id, err := l.grant(t.Context(), l.hosts[0], 6)
		require.NoError(t, err)

		before := l.total()
		for n := range 6 {
			alive, err := l.renew(t.Context(), l.hosts[n%3], id)
			require.NoError(t, err)
			require.True(t, alive)
			pass(3500 * time.Millisecond)
		}
		assert.Equal(t, before.Commits, l.total().Commits)

		left, err := l.hosts[1].running.Load().LeaseTimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: id})
		require.NoError(t, err)
		assert.EqualValues(t, 2, left.TTL)

		pass(4 * time.Second)
		assert.True(t, l.hasEnded(id))
	})
}

func TestRenewalWaitsOnASlowLink(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		const ttl, delay = 3, 6 * time.Second
		l := watchLeases(startGateways(t, c))
		remote := l.hosts[2]
		remote.toSequencer.narrow.Store(true)
		id, err := l.grant(t.Context(), remote, ttl)
		require.NoError(t, err)

		large := &pb.PutRequest{Key: []byte("k"), Value: make([]byte, narrowBytes*(delay/roundTrip))}
		_, _ = rand.NewChaCha8([32]byte{}).Read(large.Value) // zeros would travel compressed
		go func() { _, _ = remote.running.Load().Put(t.Context(), large) }()
		pass(time.Second)

		sent := time.Now()
		alive, err := l.renew(t.Context(), remote, id)
		require.NoError(t, err)
		require.Greater(t, time.Since(sent), ttl*time.Second)
		require.True(t, alive)

		pass(2 * delay)
		assert.True(t, l.hasEnded(id))
	})
}
