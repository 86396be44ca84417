package cluster

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
)

// memory is a cluster that never fails, with faults on demand.
type memory struct {
	mu     sync.Mutex
	values map[string]string
	fault  func(op kind, key string, old string) (value string, faulty bool)
}

func (m *memory) Get(_ context.Context, key []byte) ([]byte, bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, found := m.values[string(key)]
	if m.fault != nil {
		if stale, faulty := m.fault(get, string(key), v); faulty {
			return []byte(stale), stale != "", nil
		}
	}
	return []byte(v), found, nil
}

func (m *memory) Put(_ context.Context, key, value []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fault != nil {
		if _, faulty := m.fault(put, string(key), m.values[string(key)]); faulty {
			return nil // acknowledged and forgotten
		}
	}
	m.values[string(key)] = string(value)
	return nil
}

func (m *memory) CompareAndSwap(_ context.Context, key, previous, value []byte, _ time.Duration) (client.Swap, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.values[string(key)]
	s := client.Swap{Previous: []byte(now), Swapped: now == string(previous)}
	if s.Swapped {
		m.values[string(key)] = string(value)
	}
	return s, nil
}

// traffic lets clients work on a memory for a number of operations.
func traffic(t *testing.T, m *memory) (*History, *Ledger) {
	t.Helper()
	h, l := NewHistory(), NewLedger()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var wg sync.WaitGroup
	for id := range 4 {
		wg.Go(func() {
			h.Client(ctx, m, id, rand.New(rand.NewPCG(1, uint64(id))), func() []string { return []string{"a", "b"} }, 50*time.Microsecond)
		})
		wg.Go(func() { l.Writer(ctx, m, id, 10, rand.New(rand.NewPCG(2, uint64(id)))) })
	}
	if err := l.WaitFor(ctx, 2000); err != nil {
		t.Fatal(err)
	}
	for h.Len() < 500 && ctx.Err() == nil {
		time.Sleep(time.Millisecond) //sleep: polls the length until the deadline of the context
	}
	cancel()
	wg.Wait()
	return h, l
}

func TestHealthyMemoryPasses(t *testing.T) {
	m := &memory{values: map[string]string{}}
	h, l := traffic(t, m)
	if err := errors.Join(h.Check(20*time.Second), l.Check(t.Context(), m)); err != nil {
		t.Error(err)
	}
}

func TestStaleReadIsCaught(t *testing.T) {
	reads, old := 0, map[string]string{}
	m := &memory{values: map[string]string{}, fault: func(op kind, key, now string) (string, bool) {
		if op != get || !strings.HasPrefix(key, "a") {
			return "", false
		}
		if reads++; reads == 10 {
			old[key] = now
		}
		return old[key], reads == 80 // a value that was current long ago
	}}
	h, _ := traffic(t, m)
	if err := h.Check(20 * time.Second); err == nil {
		t.Error("a planted stale read was not found")
	}
}

func TestForgottenWriteIsCaught(t *testing.T) {
	dead := false
	m := &memory{values: map[string]string{}, fault: func(op kind, key, _ string) (string, bool) {
		if op == put && key == "ledger/02/007" {
			dead = true
		}
		return "", dead && op == put && key == "ledger/02/007"
	}}
	_, l := traffic(t, m)
	if err := l.Check(t.Context(), m); err == nil || !strings.Contains(err.Error(), "ledger/02/007 is lost") {
		t.Errorf("an acknowledged write that was forgotten: %v", err)
	}
}

func TestUnknownOutcomes(t *testing.T) {
	l := NewLedger()
	l.record("k", "1", nil)
	l.record("k", "2", &client.OutcomeUnknown{Op: "put", Cause: errors.New("cut")})
	l.record("k", "3", &client.Unavailable{Op: "put"})
	for value, fine := range map[string]bool{"1": true, "2": true, "3": false, "": false, "x": false} {
		if err := l.keys["k"].check("k", value); (err == nil) != fine {
			t.Errorf("value %q: %v", value, err)
		}
	}

	// A write of unknown outcome may show late or never, but not come and go.
	h := NewHistory()
	h.add(0, call{key: "k", kind: put, value: "1"}, answer{}, 1, 2)
	h.add(0, call{key: "k", kind: put, value: "2"}, answer{unknown: true}, 3, math.MaxInt64)
	h.add(1, call{key: "k", kind: get}, answer{value: "1"}, 10, 11)
	h.add(1, call{key: "k", kind: get}, answer{value: "2"}, 12, 13)
	if err := h.Check(time.Second); err != nil {
		t.Errorf("shows late: %v", err)
	}
	h.add(1, call{key: "k", kind: get}, answer{value: "1"}, 14, 15)
	if err := h.Check(time.Second); err == nil || !strings.HasSuffix(err.Error(), `get k = "1"`) {
		t.Errorf("came and went, and was not found: %v", err)
	}
}

// Replicas that differ in one value are told apart, and so is a row outside every
// region and a region that reaches into the next.
func TestDifferingReplicasAreFound(t *testing.T) {
	dir := t.TempDir()
	write := func(store, value, stray, end string) error {
		e, err := openStopped(filepath.Join(dir, store))
		check(t, err)
		var b engine.Batch
		for id, r := range map[uint64]*metapb.Region{
			7: {Id: 7, StartKey: []byte("a"), EndKey: []byte(end), RegionEpoch: &metapb.RegionEpoch{Version: 3}},
			9: {Id: 9, StartKey: []byte("m"), EndKey: []byte("t"), RegionEpoch: &metapb.RegionEpoch{Version: 3}},
		} {
			data, err := apply.EncodeRegionState(&raft_serverpb.RegionLocalState{Region: r})
			check(t, err)
			b.Put(engine.Local, keys.RegionStateKey(id), data)
		}
		b.Put(engine.Raw, []byte("b"), []byte(value))
		b.Put(engine.Raw, []byte(stray), []byte("v"))
		_, err = e.Write(&b)
		check(t, err)
		check(t, e.Close())
		_, err = ReadReplicas(dir, store)
		return err
	}
	check(t, write("one", "x", "n", "m"))
	check(t, write("two", "x", "n", "m"))
	check(t, write("three", "y", "n", "m"))
	if err := write("four", "x", "t", "m"); err == nil || !strings.Contains(err.Error(), "1 rows of family raw are of no region") {
		t.Errorf("a row behind the last region: %v", err)
	}
	if err := write("five", "x", "n", "mm"); err == nil || !strings.Contains(err.Error(), "region 7 reaches into region 9") {
		t.Errorf("overlapping regions: %v", err)
	}
	compare := func(stores ...string) (int, error) {
		var all []Replica
		for _, store := range stores {
			replicas, err := ReadReplicas(dir, store)
			check(t, err)
			all = append(all, replicas...)
		}
		return CompareReplicas(all)
	}
	if n, err := compare("one", "two"); n != 2 || err != nil {
		t.Errorf("equal replicas: %d compared, %v", n, err)
	}
	if n, err := compare("one", "three"); n != 2 || err == nil || !strings.Contains(err.Error(), "region 7 version 3") {
		t.Errorf("different replicas: %d compared, %v", n, err)
	}
	at := func(members uint64, sum byte) Replica {
		return Replica{Region: &metapb.Region{Id: 7, RegionEpoch: &metapb.RegionEpoch{ConfVer: members}}, Sum: [32]byte{sum}}
	}
	if n, err := CompareReplicas([]Replica{at(1, 'x'), at(5, 'y'), at(5, 'y')}); n != 1 || err != nil {
		t.Errorf("a removed replica: %d compared, %v", n, err)
	}
	waiting := at(5, 'x')
	waiting.Removed = true
	if n, err := CompareReplicas([]Replica{waiting, at(5, 'y'), at(5, 'y')}); n != 1 || err != nil {
		t.Errorf("a replica that has applied its removal: %d compared, %v", n, err)
	}
}
