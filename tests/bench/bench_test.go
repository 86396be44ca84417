package main

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// shelf is a side in memory; it can forget writes.
type shelf struct {
	mu     sync.Mutex
	values map[string][]byte
	forget bool
}

func (s *shelf) name() string { return "shelf" }
func (s *shelf) put(_ context.Context, _ int, key, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, there := s.values[string(key)]; !there || !s.forget {
		s.values[string(key)] = value
	}
	return nil
}
func (s *shelf) get(_ context.Context, _ int, key []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.values[string(key)]; ok {
		return v, nil
	}
	return nil, errors.New("not there")
}
func (s *shelf) getLatest(ctx context.Context, worker int, key []byte) ([]byte, error) {
	return s.get(ctx, worker, key)
}
func (s *shelf) modify(ctx context.Context, worker int, key []byte, change modifier) error {
	old, _ := s.get(ctx, worker, key)
	next, err := change(old)
	return errors.Join(err, s.put(ctx, worker, key, next))
}
func (s *shelf) commit(ctx context.Context, worker int, pairs []client.Pair) error {
	for _, p := range pairs {
		if err := s.put(ctx, worker, p.Key, p.Value); err != nil {
			return err
		}
	}
	return nil
}
func (s *shelf) scan(_ context.Context, _ int, _ []byte, limit int) (int, error) {
	return min(limit, len(s.values)), nil
}
func (s *shelf) tune(context.Context, load) error { return nil }
func (s *shelf) connections() int                 { return 1 }
func (s *shelf) cpu() (time.Duration, error)      { return 0, nil }
func (s *shelf) stores() []*process.Process       { return nil }
func (s *shelf) counters(context.Context) (map[string]uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return map[string]uint64{"values": uint64(len(s.values))}, nil
}
func (s *shelf) close() error { return nil }

func testLoad(op string) load {
	return load{op: op, inFlight: 8, keys: 100, valueSize: 32, duration: 30 * time.Millisecond}
}

func TestLoadMeasuresAndReadsBack(t *testing.T) {
	s := &shelf{values: map[string][]byte{}}
	if err := testLoad("put").fill(t.Context(), s); err != nil || len(s.values) != 100 {
		t.Fatalf("fill: %d values, %v", len(s.values), err)
	}
	for _, op := range []string{"put", "get", "txn", "scan", "insert"} {
		r, err := testLoad(op).measure(t.Context(), s)
		if err != nil || r.Ops == 0 || r.Rate <= 0 || r.P99 < r.P50 {
			t.Errorf("%s: %+v, %v", op, r, err)
		}
		if (op != "get" && op != "scan") != (r.Checked > 0) {
			t.Errorf("%s: %d read back", op, r.Checked)
		}
	}
}

func TestForgottenWritesFailTheRun(t *testing.T) {
	s := &shelf{values: map[string][]byte{}}
	if err := testLoad("put").fill(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	s.forget = true
	for _, op := range []string{"put", "txn", "prefix", "modify"} {
		if _, err := testLoad(op).measure(t.Context(), s); err == nil || !strings.Contains(err.Error(), "read back") {
			t.Errorf("%s: a side that forgets: %v", op, err)
		}
	}
	s.values[string(key(3))] = value(32, 4, 0, rand.New(rand.NewPCG(1, 1)))
	if _, err := testLoad("get").measure(t.Context(), s); err == nil || !strings.Contains(err.Error(), "another key") {
		t.Errorf("a side that mixes keys up: %v", err)
	}
}

func TestReportShowsMediansAndRatios(t *testing.T) {
	r := report{Rows: []row{{Engine: "badger", Op: "put", InFlight: 64,
		Ours:   []result{{Rate: 300, CPU: 10_000}, {Rate: 500, CPU: 20_000}, {Rate: 400, CPU: 10_000}},
		Theirs: []result{{Rate: 100, CPU: 50_000}, {Rate: 100, CPU: 40_000}, {Rate: 100, CPU: 40_000}}}}}
	var out bytes.Buffer
	r.print(&out)
	for _, want := range []string{"4.00 [3.00, 5.00]", "0.25 [0.20, 0.50]", "400"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
}

func TestARunOfYCSBCountsOnlyIfAllOperationsSucceed(t *testing.T) {
	const out, total = "Run finished, takes 2s\n", `{"Operation":"TOTAL","Count":"100","50th(us)":"7","99th(us)":"9"}`
	r, err := ycsbResult([]byte(out), []byte("["+total+"]"), 100)
	if err != nil || r.Rate != 50 || r.P99 != 9*time.Microsecond {
		t.Errorf("%+v, %v", r, err)
	}
	if _, err := ycsbResult([]byte(out), []byte("["+total+"]"), 101); err == nil {
		t.Error("a missing operation is no error")
	}
	if _, err := ycsbResult([]byte(out), []byte("["+total+`,{"Operation":"READ_ERROR","Count":"1"}]`), 100); err == nil {
		t.Error("a failed operation is no error")
	}
}
