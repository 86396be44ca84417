package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/tests/process"
)

// measure has the store do something, and notes what that took.
func (s *sized) measure(ctx context.Context, what string, do func(context.Context) (int64, error)) error {
	t := task{Engine: s.engine, Size: s.size, What: what}
	if err := evict(filepath.Join(s.dir, s.engine)); err != nil {
		return err
	}
	before := map[*process.Process]time.Duration{} // one that is started meanwhile begins at 0
	for _, role := range s.cluster.Roles() {
		used, err := role.CPU()
		if err != nil {
			return err
		}
		before[role.Process] = used
	}
	begin := time.Now()
	peak := watchMemory(s.stores())
	var err error
	t.Bytes, err = do(ctx)
	t.Took, t.Memory = time.Since(begin), max(peak(), mostMemory(s.stores()))
	if err != nil {
		return err
	}
	for _, role := range s.cluster.Roles() {
		used, err := role.CPU()
		if err != nil {
			return err
		}
		t.CPU += used - before[role.Process]
	}
	s.done = append(s.done, t)
	fmt.Fprintln(s.progress, t)
	return nil
}

// watchMemory samples the anonymous memory of processes until peak is called.
func watchMemory(all []*process.Process) (peak func() int64) {
	result := make(chan int64)
	go func() {
		for most := int64(0); ; {
			most = max(most, mostMemory(all))
			select {
			case result <- most:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}()
	return func() int64 { return <-result }
}

func mostMemory(all []*process.Process) (most int64) {
	for _, p := range all {
		if memory, err := p.AnonymousMemory(); err == nil { // else the task has killed it
			most = max(most, memory)
		}
	}
	return most
}

const fillers = 64

// fill puts the keys that the store lacks for its size, spread over all that it has.
func (s *sized) fill(ctx context.Context) (int64, error) {
	noise()
	var next atomic.Int64
	next.Store(int64(s.from))
	all, ctx := errgroup.WithContext(ctx)
	for id := range fillers {
		all.Go(func() error {
			w := newWorker(id)
			for {
				i := int(next.Add(1)) - 1
				if i >= s.to {
					return nil
				}
				k := i * keyStride % keySpace
				if err := s.put(ctx, id, key(k), value(s.valueSize, k, 0, w.rand)); err != nil {
					return err
				}
			}
		})
	}
	return int64(s.to-s.from) * int64(pairSize(s.valueSize)), all.Wait()
}

// restart kills the store, and starts it.
func (s *sized) restart(ctx context.Context) (int64, error) {
	if err := s.full.Kill(); err != nil {
		return 0, err
	}
	return int64(s.size), s.start(ctx)
}

// read reads rows of a range until it has enough bytes, and returns how many it has.
func (s *sized) read(ctx context.Context, from, to []byte, enough int64) (read int64, err error) {
	for read < enough {
		var rows []*kvrpcpb.KvPair
		err := s.direct.call(ctx, from, func(store tikvpb.TikvClient, at *kvrpcpb.Context) (*errorpb.Error, error) {
			answer, err := store.RawScan(ctx, &kvrpcpb.RawScanRequest{Context: at, StartKey: from, EndKey: to, Limit: 64})
			rows = answer.GetKvs()
			return answer.GetRegionError(), err
		})
		if err != nil {
			return read, err
		}
		if len(rows) == 0 {
			r, err := s.direct.regionOf(ctx, from)
			if err != nil || len(r.Meta.EndKey) == 0 || bytes.Equal(r.Meta.EndKey, to) {
				return read, err
			}
			from = r.Meta.EndKey
			continue
		}
		for _, row := range rows {
			read += int64(len(row.Key) + len(row.Value))
		}
		from = append(rows[len(rows)-1].Key, 0)
	}
	return read, nil
}

// target returns the region to split and to send, and how much it holds.
func (s *sized) target(ctx context.Context) (id uint64, held int64, err error) {
	s.direct.forget()
	r, err := s.direct.regionOf(ctx, key(s.spot))
	for deadline := time.Now().Add(10 * time.Second); err != nil && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond) // the scheduler hears of a split a little later
		r, err = s.direct.regionOf(ctx, key(s.spot))
	}
	if err != nil {
		return 0, 0, err
	}
	held, err = s.read(ctx, r.Meta.StartKey, r.Meta.EndKey, math.MaxInt64)
	return r.Meta.Id, held, err
}

// region runs a command that changes a region.
func (s *sized) region(ctx context.Context, command string, args ...any) error {
	line := []string{"region", command, "--scheduler", s.cluster.Scheduler.Address, "--timeout", "10m"}
	for _, a := range args {
		line = append(line, fmt.Sprint(a))
	}
	if out, err := exec.CommandContext(ctx, s.binary, line...).CombinedOutput(); err != nil {
		return fmt.Errorf("flotilla region %s: %w: %s", command, err, out)
	}
	return nil
}

const (
	noChecks   = `consistency-check-cycle = "0s"`
	manyChecks = `consistency-check-cycle = "1s"
consistency-check-max-bytes-per-sec = "1GiB"`

	// checks is less than the regions of 3 GiB: a second check of a region reads the page cache.
	checks = 6

	// checkPoll is long, because a store's status costs CPU for each of its regions.
	checkPoll = 250 * time.Millisecond
)

// configure starts the store again, with other checks.
func (s *sized) configure(ctx context.Context, from, to string) error {
	file := s.full.Args[len(s.full.Args)-1]
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file, []byte(strings.Replace(string(text), from, to, 1)), 0o644); err != nil {
		return err
	}
	if err := s.full.Stop(time.Minute); err != nil {
		return err
	}
	return s.start(ctx)
}

// start waits until the store answers.
func (s *sized) start(ctx context.Context) error {
	if err := s.full.Restart(); err != nil {
		return err
	}
	if err := s.full.WaitReady(ctx); err != nil {
		return err
	}
	_, err := s.get(ctx, 0, key(0))
	return err
}

// check waits until some regions were compared with their replicas, and returns about how much
// they hold.
func (s *sized) check(ctx context.Context) (int64, error) {
	before, err := s.full.StoreStatus(ctx)
	if err != nil {
		return 0, err
	}
	for {
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(checkPoll):
		}
		status, err := s.full.StoreStatus(ctx)
		if err != nil {
			return 0, err
		}
		if done := status.Counters["checks"] - before.Counters["checks"]; done >= checks {
			return int64(s.size) / int64(len(status.Regions)) * int64(done), nil
		}
	}
}

func printTasks(w io.Writer, tasks []task) {
	t := newTable(w, "engine", "store", "task", "MiB", "took", "CPU", "CPU a GiB", "against the smallest store", "memory MiB")
	first := map[string]time.Duration{}
	for _, done := range tasks {
		size, _ := done.Size.MarshalText() // never fails
		what := done.Engine + done.What
		if first[what] == 0 {
			first[what] = done.perGiB()
		}
		t.AppendRow(table.Row{done.Engine, string(size), done.What, done.Bytes >> 20, short(done.Took), short(done.CPU), short(done.perGiB()),
			fmt.Sprintf("%.2f", float64(done.perGiB())/float64(first[what])), done.Memory >> 20})
	}
	t.Render()
}
