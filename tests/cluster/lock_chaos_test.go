//go:build unix

package cluster

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
)

var lockRounds = flag.Int("lock-rounds", 1, "of faults in TestLocksUnderChaos; five have every kind")

// lockCount is the number of locks. Several let the holders' pauses overlap.
const lockCount = 4

// TestLocksUnderChaos lets package lock and the HTTP recipe compete for the same locks, under the
// faults of TestGatewaysUnderChaos. Holders pause until their lock has expired, and then continue as
// if it had not. Meanwhile a counter is incremented over HTTP, with retries and markers.
func TestLocksUnderChaos(t *testing.T) {
	t.Parallel()
	o := chaosCluster()
	o.Stores, o.Replicas, o.Dir = 4, 3, historyDir(t)
	s := &storm{stage: newStage(t, o, *seed), seen: map[string]int{}}
	layout := lockLayout()
	check(t, s.Split(within(t, 30*time.Second), layout.Borders[:layout.Fewest]...))

	load := &lockLoad{t: t, endpoints: s.Endpoints(), counts: map[string]int{}}
	load.kv = load.dial(client.Options{})
	began, err := load.kv.Txn().PutTTL(within(t, time.Minute), []byte("first"), []byte("x"), time.Hour)
	check(t, err)
	for range 2 {
		g, err := s.StartGateway(within(t, 30*time.Second), "--set", "gateway.request-timeout=1s")
		check(t, err)
		load.gateways = append(load.gateways, dialGateway(t, g.Address)[0])
	}

	orders, err := layout.StartOrders(within(t, 30*time.Second), s.Cluster, *seed)
	check(t, err)
	defer orders.End()
	stop := load.start()
	defer stop()

	rounds := s.gatewayFaults()
	for round := range *lockRounds {
		load.await(load.snapshot(), "Go: committed", "HTTP: committed", "increments")
		names, err := s.round(rounds[round%len(rounds)]...)
		t.Log(strings.Join(names, ", "))
		check(t, err)
		check(t, s.ready(t))
	}
	for range 3 { // without faults, only the guard stops a former holder
		load.await(load.snapshot(), "Go: former holders", "HTTP: former holders")
	}
	load.await(nil, "failed increments", "markers found")
	orders.End()
	stop()
	t.Log(load.counts)

	for i := range lockCount {
		load.checkHistory(lockName(i), began)
	}
	counter, _, err := load.kv.Txn().Get(within(t, time.Minute), []byte("counter"))
	check(t, err)
	require.Equal(t, fmt.Sprint(load.counts["increments"]), string(counter), "the counter")
	check(t, s.Exited())
}

func lockName(i int) string { return fmt.Sprint("lock/", i) }

// guardedKey returns the key that the holders of a lock write.
func guardedKey(name string) []byte { return []byte(name + "/guarded") }

// lockLayout sometimes has a lock and its guarded key in one region, and sometimes in two.
func lockLayout() Layout {
	l := Layout{Fewest: 4, Most: 8}
	for i := range lockCount {
		l.Borders = append(l.Borders, mvcc.EncodeKey([]byte(lockName(i))), mvcc.EncodeKey(guardedKey(lockName(i))))
	}
	return l
}

// lockLoad is what the clients of TestLocksUnderChaos share.
type lockLoad struct {
	t         *testing.T
	endpoints []string
	kv        *client.Client
	gateways  []gatewayClient
	ids       atomic.Int64
	requests  atomic.Int64

	tokens sync.Map // by the lock's value
	writes sync.Map // whether a guardedWrite has committed, if its holder has learned that

	mu     sync.Mutex
	counts map[string]int
}

func (l *lockLoad) dial(o client.Options) *client.Client {
	c, err := client.Dial(within(l.t, time.Minute), l.endpoints, nil, o)
	check(l.t, err)
	l.t.Cleanup(c.Close)
	return c
}

func (l *lockLoad) start() (stop func()) {
	steps := []func(context.Context){l.increment, l.increment, l.increment}
	for i := range lockCount {
		steps = append(steps, newGoHolder(l, i).holdOnce, (&httpHolder{lockLoad: l, name: lockName(i)}).holdOnce)
	}

	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	for _, step := range steps {
		running.Go(func() {
			for ctx.Err() == nil {
				step(ctx)
				time.Sleep(100 * time.Millisecond) //sleep: paces the load, and gives the rival a chance
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// txn sends a request with one condition to the next gateway.
func (l *lockLoad) txn(condition *pb.Condition, success ...*pb.Operation) (*pb.TxnResponse, error) {
	gateway := l.gateways[int(l.requests.Add(1))%len(l.gateways)]
	return gateway.Txn(l.t.Context(), &pb.TxnRequest{Conditions: []*pb.Condition{condition}, Success: success})
}

func isAbsent(key string) *pb.Condition {
	return &pb.Condition{Key: []byte(key), Test: &pb.Condition_Exists{Exists: false}}
}

func putFor(key, value string, ttl time.Duration) *pb.Operation {
	return &pb.Operation{Op: pb.Operation_PUT, Key: []byte(key), Value: []byte(value), TtlSeconds: uint64(ttl.Seconds())}
}

// increment repeats one request until it gets a response, even if the load is stopping. Few faults
// strike between a commit and its response, so it also discards some responses.
func (l *lockLoad) increment(context.Context) {
	id := l.ids.Add(1)
	marker, discard := fmt.Sprint("marker/", id), id%10 == 0
	add := &pb.Operation{Op: pb.Operation_INCREMENT, Key: []byte("counter")}

	tick := time.Tick(20 * time.Millisecond)
	for began := time.Now(); time.Since(began) < wait.Deadline; <-tick {
		response, err := l.txn(isAbsent(marker), putFor(marker, "x", time.Hour), add)
		switch {
		case err != nil:
			l.count("failed increments")
		case discard:
			discard = false
			l.count("discarded responses")
		default:
			if !response.Succeeded {
				l.count("markers found")
			}
			l.count("increments")
			return
		}
	}
	l.t.Errorf("the increment with %s gets no response", marker)
}

func (l *lockLoad) count(what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[what]++
}

func (l *lockLoad) snapshot() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.counts)
}

// await waits until each of the named counts exceeds that in before.
func (l *lockLoad) await(before map[string]int, names ...string) {
	l.t.Helper()
	for _, name := range names {
		wait.Until(l.t, name, func() bool { return l.snapshot()[name] > before[name] })
	}
}
