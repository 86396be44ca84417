package roundtrips

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	histories "github.com/flotillakv/flotilla/tests/cluster"
)

var seeds = flag.Uint64("seeds", 3, "how many seeds TestExploration runs, from -seed on")

const (
	stormTime = 30 * time.Second

	// recoveryTime is how long after the storm a gateway may fail, or a lease may last.
	recoveryTime = 45 * time.Second
)

// An exploration is the run of one seed.
type exploration struct {
	*leaseHistory
	seed    uint64
	ledger  *ledger
	history *histories.History
	tally   *tally
	clients []*host // all that take requests
}

// tally counts what has happened in all seeds.
type tally struct {
	mu     sync.Mutex
	counts map[string]int64
}

func (t *tally) add(what string, n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[what] += n
}

// requireCoverage fails if the seeds have done too little. A few may lack a rare event by chance.
func (t *tally) requireCoverage(test *testing.T, seeds int64) {
	test.Log(t.counts)
	assert.LessOrEqual(test, t.counts["undecided histories"], 1+seeds/20)

	demand := func(fromSeeds, least int64, counts ...string) {
		for _, what := range counts {
			if seeds >= fromSeeds {
				assert.GreaterOrEqual(test, t.counts[what], least, what)
			}
		}
	}
	demand(3, seeds*10, "operations", "revisions", "forwarded calls", "unknown outcomes", "renewals", "lists", "snapshots")
	demand(3, seeds/3, "rejected entries", "lost messages", "late messages", "repeated messages", "frames served apart")
	demand(20, seeds/4, "stops of stores", "crashes of stores", "cuts of stores", "transfers", "splits", "compactions",
		"crashes of gateways", "cuts of gateways", "commits of other writers", "ended leases", "lost frames", "late frames")
}

// The package comment describes this test.
func TestExploration(t *testing.T) {
	count := *seeds
	if testing.Short() {
		count = 1
	}

	sum := &tally{counts: make(map[string]int64)}
	for s := *seed; s < *seed+count; s++ {
		if !t.Run(fmt.Sprint("seed=", s), func(t *testing.T) { explore(t, s, sum) }) {
			t.Fatalf("again: go test ./gateway/internal/roundtrips -run TestExploration -seed %d -seeds 1 -count 10", s)
		}
	}
	sum.requireCoverage(t, int64(count))
}

func explore(t *testing.T, seed uint64, sum *tally) {
	var history *histories.History
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		c.weather = newWeather(&c.network, rand.New(rand.NewPCG(seed, 0)))
		history = histories.NewHistory()

		x := &exploration{seed: seed, ledger: newLedger(t), history: history, tally: sum}
		x.leaseHistory = watchLeases(startGateways(t, c), x.ledger.observe)
		if x.clients = x.hosts; seed%4 == 0 {
			x.clients = append(slices.Clone(x.hosts), x.add(&host{addr: "another writer", byItself: true}))
		}
		x.storm()
		x.requireRecovery()
		x.ledger.checkPuts()
		x.ledger.checkLists()
		x.count()
	})

	// The time limit of the search needs the real clock.
	if err := history.Check(20 * time.Second); errors.Is(err, histories.ErrUndecided) {
		sum.add("undecided histories", 1)
	} else {
		require.NoError(t, err)
	}
	sum.add("operations", int64(history.Len()))
}

// storm runs the clients and the faults, and returns when all gateways run again.
func (x *exploration) storm() {
	ctx, cancel := context.WithTimeout(x.t.Context(), stormTime)
	defer cancel()

	var tasks sync.WaitGroup
	streams := uint64(0)
	start := func(task func(etcdClient)) {
		streams++
		c := etcdClient{x, rand.New(rand.NewPCG(x.seed, streams))}
		tasks.Go(func() { task(c) })
	}

	// The keys change, because writes with an unknown outcome make the search expensive.
	began := time.Now()
	keys := func() []string {
		period := int(time.Since(began) / (3 * time.Second))
		return []string{fmt.Sprint("put/", period), fmt.Sprint("swap/", period)}
	}
	for id := range 12 {
		start(func(c etcdClient) { x.history.Client(ctx, c, id, c.random, keys, 2*roundTrip) })
		start(func(c etcdClient) { c.holdLeases(ctx) })
	}
	start(func(c etcdClient) { c.compact(ctx) })
	start(func(c etcdClient) { c.takeSnapshots(ctx) })
	for range 3 {
		start(func(c etcdClient) { c.list(ctx) })
	}

	start(func(c etcdClient) { x.disturbStores(ctx, c.random) })
	start(func(c etcdClient) { x.disturbJournal(ctx, c.random) })
	for _, h := range x.hosts {
		start(func(c etcdClient) { x.disturbGateway(ctx, h, c.random) })
	}

	x.weather.stormy.Store(true)
	tasks.Wait()
	x.weather.stormy.Store(false)
}

// requireRecovery checks that all gateways write again, that the abandoned leases end, and that the
// watches get all events.
func (x *exploration) requireRecovery() {
	calm := time.Now()
	attempt := func(what string, try func(context.Context) error) {
		wait.NoError(x.t, what, func() error {
			ctx, cancel := context.WithTimeout(x.t.Context(), time.Second)
			defer cancel()
			return try(ctx)
		})
		require.Less(x.t, time.Since(calm), recoveryTime, what)
	}

	attempt("the leases end", func(ctx context.Context) error {
		resp, err := x.hosts[0].running.Load().LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
		if err == nil && len(resp.Leases) > 0 {
			err = fmt.Errorf("%d are left", len(resp.Leases))
		}
		return err
	})

	var last int64
	for _, h := range x.hosts {
		attempt(h.addr+" writes", func(ctx context.Context) error {
			resp, err := h.put(ctx, "last", 0)
			last = resp.GetHeader().GetRevision()
			return err
		})
	}
	for _, h := range x.hosts {
		wait.Until(x.t, "the watch of "+h.addr+" has all events", func() bool { return x.ledger.hasReported(h, last) })
	}
}

func (x *exploration) count() {
	for f, name := range map[fate]string{lost: "lost", late: "late", repeated: "repeated"} {
		x.tally.add(name+" messages", x.weather.peers.met[f].Load())
		x.tally.add(name+" frames", x.weather.stores.met[f].Load())
	}
	x.tally.add("frames served apart", x.weather.servedApart.Load())
	for _, h := range x.clients {
		x.countGateway(h)
	}
	for _, s := range x.stores {
		stats, _ := s.sequencerStats()
		assert.Zero(x.t, stats.Panics)
		x.tally.add("rejected entries", s.dropped.Load())
	}
	x.tally.add("ended leases", int64(x.countEnded()))
	x.tally.add("revisions", x.ledger.watched())
}

func (x *exploration) countGateway(h *host) {
	s := h.running.Load().Stats()
	x.tally.add("forwarded calls", int64(s.Forwarded))
	x.tally.add("commits of other writers", int64(s.Commits))
	assert.True(x.t, h.byItself || s.Commits == 0, "%s has committed by itself", h.addr)
	assert.Zero(x.t, s.Panics)
}
