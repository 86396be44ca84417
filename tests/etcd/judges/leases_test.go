package judges

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/tests/etcd/faults"
	"github.com/flotillakv/flotilla/tests/process"
)

// In seconds. An abandoned lease is longer, so when it ends, the others have needed their renewals.
const (
	keptTTL      = 10
	abandonedTTL = keptTTL + 2
)

// holders keep leases alive, each of which has one key.
type holders struct {
	t       *testing.T
	clients []*clientv3.Client // one for each gateway
	running sync.WaitGroup

	moving []string       // the keys of holders that try the next gateway after a failure
	pinned map[int]string // by gateway, the key of etcd's own client with only that endpoint
}

// TestLeases lets each fault of the sequencer, and some of a gateway, last until an abandoned lease has ended.
func TestLeases(t *testing.T) {
	t.Parallel()
	k := faults.Start(t, *seed).Keyspace()
	h := &holders{t: t, pinned: map[int]string{}}
	for _, endpoint := range k.Endpoints {
		h.clients = append(h.clients, k.Client(endpoint))
	}
	t.Cleanup(h.running.Wait)

	for i := range h.clients {
		h.startMoving(i)
		h.startPinned(i)
	}

	// From here on, the deadlines that the grants have stored are in the past.
	h.outlive(h.abandon(), 0)

	all := append(faults.Takeovers(0), faults.Kill.For(0, faults.OneGateway), faults.CutFromAll.For(0, faults.OneGateway))
	for _, n := range k.Cluster.Random.Perm(len(all)) {
		abandoned := h.abandon()
		require.NoError(t, k.Inject(t.Context(), all[n], func(o faults.Outage) {
			for _, hit := range o.Hit {
				delete(h.pinned, hit) // this client cannot renew its lease
			}
			h.outlive(abandoned, o.Serving[0])
		}))

		for i := range h.clients {
			if h.pinned[i] == "" {
				h.startPinned(i)
			}
		}
	}

	// A sequencer that returns has missed renewals, and must not act on its old deadlines.
	h.outlive(h.abandon(), 0)
}

func (h *holders) grant(kind string, gateway int, ttl int64) (_ clientv3.LeaseID, key string) {
	ctx, cancel := context.WithTimeout(h.t.Context(), patience)
	defer cancel()

	lease, err := h.clients[gateway].Grant(ctx, ttl)
	require.NoError(h.t, err)
	key = fmt.Sprintf("%s/gateway-%d/%x", kind, gateway+1, lease.ID)
	_, err = h.clients[gateway].Put(ctx, key, "", clientv3.WithLease(lease.ID))
	require.NoError(h.t, err)
	return lease.ID, key
}

func (h *holders) startPinned(gateway int) {
	id, key := h.grant("pinned", gateway, keptTTL)
	h.pinned[gateway] = key

	_, err := h.clients[gateway].KeepAlive(h.t.Context(), id) // it drops the unread responses
	require.NoError(h.t, err)
}

func (h *holders) startMoving(gateway int) {
	id, key := h.grant("moving", gateway, keptTTL)
	h.moving = append(h.moving, key)

	h.running.Go(func() {
		for h.t.Context().Err() == nil {
			second, cancel := context.WithTimeout(h.t.Context(), time.Second)
			if _, err := h.clients[gateway].KeepAliveOnce(second, id); err != nil {
				gateway = (gateway + 1) % len(h.clients)
			}
			<-second.Done()
			cancel()
		}
	})
}

type abandonedLease struct {
	key     string
	renewed time.Time // just before its last renewal
}

func (h *holders) abandon() abandonedLease {
	ctx, cancel := context.WithTimeout(h.t.Context(), patience)
	defer cancel()

	id, key := h.grant("abandoned", 0, abandonedTTL)
	lease := abandonedLease{key, time.Now()}
	_, err := h.clients[1].KeepAliveOnce(ctx, id)
	require.NoError(h.t, err)
	return lease
}

// outlive requires that an abandoned lease ends, but not early, and that all held leases remain.
func (h *holders) outlive(lease abandonedLease, gateway int) {
	ctx, cancel := context.WithTimeout(h.t.Context(), patience)
	defer cancel()

	var keys []string
	require.NoError(h.t, process.Poll(ctx, 100*time.Millisecond, func() error {
		all, err := h.clients[gateway].Get(ctx, "", clientv3.WithPrefix())
		if err != nil {
			return err
		}

		keys = nil
		for _, kv := range all.Kvs {
			keys = append(keys, string(kv.Key))
		}
		if slices.Contains(keys, lease.key) {
			return errors.New("the abandoned lease has not ended")
		}
		return nil
	}))

	lasted := time.Since(lease.renewed)
	h.t.Logf("an abandoned lease of %d s ended after %.1f s", abandonedTTL, lasted.Seconds())
	require.GreaterOrEqual(h.t, lasted, abandonedTTL*time.Second)

	require.Subset(h.t, keys, h.moving, "a lease that was kept alive has ended")
	for _, key := range h.pinned {
		require.Contains(h.t, keys, key, "a lease that was kept alive has ended")
	}
}
