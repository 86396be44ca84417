package cluster

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	cycles       = flag.Int("cycles", 4, "how often to kill; 30 is the long form")
	seed         = flag.Uint64("seed", uint64(time.Now().UnixNano()), "of victims and operations")
	keepIn       = flag.String("keep", "", "directory for data and logs, which stay there")
	kindOfEngine = flag.String("engine", "", "engine of the stores, if not the default")
)

func TestMain(m *testing.M) {
	flag.Parse()
	code := m.Run()
	process.Forget()
	os.Exit(code)
}

// stage is a cluster, with the source of its faults.
type stage struct {
	*process.Cluster
	dir  string
	rand *rand.Rand
}

// newStage starts the processes in o.Dir.
func newStage(t *testing.T, o process.ClusterOptions, seed uint64) *stage {
	t.Helper()
	t.Logf("seed %d (-seed repeats it)", seed)
	binary, err := process.Binary()
	check(t, err)
	o.Binary, o.Engine = binary, *kindOfEngine
	c, err := process.StartCluster(within(t, time.Minute), o)
	check(t, err)
	t.Cleanup(func() { _ = c.Kill() }) // those that still run
	return &stage{Cluster: c, dir: o.Dir, rand: rand.New(rand.NewPCG(seed, 0))}
}

// scene is a cluster with clients of raw keys at work.
type scene struct {
	*stage
	kv      *client.Client
	ledger  *Ledger
	history *History
	epoch   atomic.Int64 // hot keys change with it
	stop    func() error // ends the clients; they must end by themselves
}

const (
	writers    = 16
	hotClients = 8
)

// newScene starts the processes and the clients.
func newScene(t *testing.T, o process.ClusterOptions) *scene {
	t.Helper()
	if o.Dir = *keepIn; o.Dir == "" {
		o.Dir = t.TempDir()
	}
	c := newStage(t, o, *seed)

	kv, err := client.Dial(within(t, 10*time.Second), []string{c.Scheduler.Address}, nil, client.Options{RawOnly: true, Budget: operationLimit})
	check(t, err)
	t.Cleanup(kv.Close)

	s := &scene{stage: c, kv: kv, ledger: NewLedger(), history: NewHistory()}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for id := range writers {
		wg.Go(func() { s.ledger.Writer(ctx, kv, id, 50, rand.New(rand.NewPCG(*seed, 1000+uint64(id)))) })
	}
	for id := range hotClients {
		wg.Go(func() {
			s.history.Client(ctx, kv, id, rand.New(rand.NewPCG(*seed, 2000+uint64(id))), s.hotKeys, 2*time.Millisecond)
		})
	}
	s.stop = sync.OnceValue(func() error {
		cancel()
		ended := make(chan struct{})
		go func() { wg.Wait(); close(ended) }()
		select {
		case <-ended:
			return nil
		case <-time.After(2 * operationLimit):
			return fmt.Errorf("an operation goes on %v after its deadline", operationLimit)
		}
	})
	t.Cleanup(func() { _ = s.stop() }) // verify tells
	return s
}

func (s *scene) hotKeys() (keys []string) {
	for i := range 4 {
		keys = append(keys, fmt.Sprintf("hot/%d/%d", s.epoch.Load(), i))
	}
	return keys
}

// patience is how much longer than on a quiet machine something may take before it
// counts as hanging.
const patience = 4

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience*limit)
	t.Cleanup(cancel)
	return ctx
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// verify stops the clients, holds what is there against what they were told, stops
// the processes politely, and compares the replicas.
func (s *scene) verify(t *testing.T) {
	t.Helper()
	check(t, s.stop())
	check(t, s.WaitCaughtUp(within(t, 30*time.Second)))
	t.Logf("%d acknowledged writes, %d operations on hot keys", s.ledger.Acknowledged(), s.history.Len())
	if err := s.ledger.Check(within(t, time.Minute), s.kv); err != nil {
		t.Error(err)
	}
	if err := s.history.Check(patience * time.Minute); err != nil {
		t.Error(err)
	}
	if err := s.Stop(20 * time.Second); err != nil {
		t.Error(err)
	}
	s.compareReplicas(t)
}

// compareReplicas looks at the data of the stopped stores, and returns their replicas.
func (s *stage) compareReplicas(t *testing.T) (all []Replica) {
	t.Helper()
	rows := 0
	for _, store := range s.Stores {
		requireNoDamage(t, store)
		replicas, err := ReadReplicas(s.dir, store.Name)
		if err != nil {
			t.Error(err)
		}
		for _, r := range replicas {
			rows += r.Rows
		}
		all = append(all, replicas...)
	}
	compared, err := CompareReplicas(all)
	if err != nil {
		t.Error(err)
	}
	if t.Logf("%d replicas with %d rows, %d of them compared with another", len(all), rows, compared); compared == 0 || rows == 0 {
		t.Error("no two replicas of a region with rows were found")
	}
	return all
}

// The target of a merge may miss its source only if the store has destroyed the source for a
// snapshot; see raftstore/stale_replicas.go.
var (
	blockingSource = regexp.MustCompile(`a merged region blocks a snapshot.*\bregion\W+(\d+)`)
	missedSource   = regexp.MustCompile(`region (\d+), which it would take over, was destroyed`)
)

// requireNoDamage fails if a store has distrusted one of its replicas. No fault damages a disk, and
// the repair of a wrong replica would hide it from the comparison.
func requireNoDamage(t *testing.T, store *process.Role) {
	t.Helper()
	madeRoom := map[string]bool{} // by the id of the source
	for line := range strings.Lines(string(store.Tail(1 << 20))) {
		switch blocking, missed := blockingSource.FindStringSubmatch(line), missedSource.FindStringSubmatch(line); {
		case blocking != nil:
			madeRoom[blocking[1]] = true
		case missed != nil && madeRoom[missed[1]]:
			t.Logf("%s has made room for a snapshot that did not come: %s", store.Name, line)
		case strings.Contains(line, "quarantined"), strings.Contains(line, "older copy"):
			t.Errorf("%s: %s", store.Name, line)
		}
	}
}

func TestKilledStoresLoseNothing(t *testing.T) {
	t.Parallel()
	s := newScene(t, process.ClusterOptions{Stores: 3})
	for cycle := range *cycles {
		check(t, s.ledger.WaitFor(within(t, 30*time.Second), 500)) // traffic before the fault, or the run is void
		victims, begin := s.victims(cycle), time.Now()
		for _, v := range victims {
			check(t, v.Kill())
		}
		if len(victims) == 1 { // two of three go on
			check(t, s.ledger.WaitFor(within(t, 20*time.Second), 100))
		}
		for _, v := range victims {
			check(t, v.Restart())
		}
		for _, v := range victims {
			check(t, v.WaitReady(within(t, 30*time.Second)))
		}
		check(t, s.WaitCaughtUp(within(t, 30*time.Second)))
		s.epoch.Add(1)
		t.Logf("cycle %d: killed %d, well again after %v, %d acknowledged so far", cycle, len(victims), time.Since(begin).Round(time.Millisecond), s.ledger.Acknowledged())
	}
	s.verify(t)
}

// victims are one store, or all of them in every fourth cycle.
func (s *scene) victims(cycle int) []*process.Role {
	if cycle%4 == 3 {
		return s.Stores
	}
	i := s.rand.IntN(len(s.Stores))
	return s.Stores[i : i+1]
}
