package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

// The goals, in units of the table.
const (
	firstPutGoal = time.Second
	memoryGoal   = 128 << 20
	binaryGoal   = 45_000_000
)

var goals = flag.Bool("goals", true, "fail if a goal is missed")

func main() {
	binary := flag.String("flotilla", "bin/flotilla", "the stripped binary to measure")
	starts := flag.Int("starts", 20, "cold starts of the demo")
	settle := flag.Duration("settle", 15*time.Second, "how long the cluster idles before its memory is read")
	engine := flag.String("engine", "", "engine of the stores, if not the default")
	regions := flag.Int("regions", 0, "measure nothing but what so many idle regions add to the cluster; the goal is for 10000")
	heap := flag.String("heap", "", "with -regions: a file for the heap profile of the cluster with its idle regions")
	restarts := flag.Int("restarts", 0, "measure nothing but so many restarts of a store with 1 GiB in 1,000 regions, of each kind")
	active := flag.Int("active", 0, "measure nothing but what a put costs with 256 active regions against one, in so many pairs of runs")
	heartbeats := flag.Int("heartbeats", 0, "measure nothing but a scheduler with so many regions at 100,000 heartbeats a minute; the figure is for 100000")
	timestamps := flag.Duration("timestamps", 0, "measure nothing but the rate of timestamps, so long for each load")
	moving := flag.Duration("moving-leaders", 0, "measure nothing but a client's region errors while leaders move, so long for each of eight runs")
	replicaReads := flag.Int("replica-reads", 0, "measure nothing but the CPU of follower reads and stale reads against a leader's, in so many pairs of runs")
	closing := flag.Int("closing", 0, "measure nothing but the closing of so many idle regions; the goal is for 10000")
	watchLoad := flag.Int("watch-load", 0, "measure nothing but a watch of all keys under load, with so many regions")
	watchIdle := flag.Int("watch-idle", 0, "measure nothing but 1,000 watches of so many idle regions")
	keyspaces := flag.String("keyspaces", "", "measure nothing but these costs of keyspaces, separated by commas: raw, txn, rights, neighbour")
	expiry := flag.String("expiry", "", "measure nothing but these figures of deadlines, separated by commas: delay, memory, put, unused")
	earlier := flag.String("earlier", "", "with -expiry unused: a binary that has no deadlines")
	pairs := flag.Int("pairs", 13, "with -keyspaces, -expiry or -watch-load: the pairs of runs of each comparison")
	quota := flag.Int("quota", 200, "with -keyspaces: the neighbour's quota, in requests a second on each store")
	flood := flag.Int("flood", 0, "set by -keyspaces for its child: be the neighbour, at this rate, in the cluster that the argument names")
	flag.Parse()
	engines := []string{*engine}
	if *engine == "" {
		engines = []string{"badger", "pebble"}
	}
	var err error
	switch {
	case *regions > 0:
		err = measureSleeping(*binary, *regions, *settle, *engine, *heap)
	case *keyspaces != "":
		err = measureKeyspaces(*binary, *engine, *keyspaces, *pairs, *quota)
	case *expiry != "":
		err = measureExpiry(*binary, *earlier, *engine, *expiry, *pairs)
	case *flood > 0:
		err = runFlood(flag.Arg(0), *flood)
	case *restarts > 0:
		err = measureRestarts(*binary, engines, *restarts)
	case *active > 0:
		err = measureActive(*binary, engines, *active)
	case *replicaReads > 0:
		err = measureReplicaReads(*binary, *engine, *replicaReads)
	case *closing > 0:
		err = measureClosing(*binary, *engine, *closing, *settle)
	case *watchLoad > 0:
		err = measureWatchUnderLoad(*binary, *engine, *watchLoad, *pairs)
	case *watchIdle > 0:
		err = measureIdleWatches(*binary, *engine, *watchIdle, *settle)
	case *heartbeats > 0:
		err = measureHeartbeats(*binary, *heartbeats)
	case *moving > 0:
		err = measureMovingLeaders(*binary, *moving)
	case *timestamps > 0:
		err = measureTimestamps(*binary, *timestamps)
	default:
		err = measureDev(*binary, *starts, *settle, *engine)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "figures:", err)
		os.Exit(1)
	}
}

// newTable prints to standard output when it is rendered.
func newTable(columns ...any) table.Writer {
	t := table.NewWriter()
	t.SetOutputMirror(os.Stdout)
	t.SetStyle(table.StyleLight)
	t.Style().Format.Header = text.FormatDefault
	t.AppendHeader(columns)
	return t
}

func missedGoal(missed bool) error {
	if missed && *goals {
		return errors.New("a goal is missed")
	}
	return nil
}

func measureDev(binary string, starts int, settle time.Duration, engine string) error {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return err
	}
	size, err := os.Stat(binary)
	if err != nil {
		return err
	}
	memory, cpu, err := idle(binary, settle, engine)
	if err != nil {
		return err
	}
	puts, err := firstPuts(binary, starts, engine)
	if err != nil {
		return err
	}
	worst := measure.Percentile(puts, 95)

	t := newTable("what", "goal", "measured")
	t.AppendRow(table.Row{fmt.Sprintf("first acknowledged three-replica put, from exec, 95th of %d", starts), firstPutGoal,
		fmt.Sprintf("%v (median %v, best %v)", worst.Round(time.Millisecond), measure.Median(puts).Round(time.Millisecond), slices.Min(puts).Round(time.Millisecond))})
	t.AppendRow(table.Row{"idle memory of three stores and scheduler in one process", mib(memoryGoal), mib(memory)})
	t.AppendRow(table.Row{"idle CPU of the same", "", fmt.Sprintf("%.1f %% of a core", 100*cpu)})
	t.AppendRow(table.Row{"stripped binary", megabytes(binaryGoal), megabytes(size.Size())})
	t.Render()
	return missedGoal(worst > firstPutGoal || memory > memoryGoal || size.Size() > binaryGoal)
}

func measureSleeping(binary string, regions int, settle time.Duration, engine, heap string) error {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return err
	}
	a, err := sleepingRegions(binary, regions, settle, engine, heap)
	if err != nil {
		return err
	}
	t := newTable(fmt.Sprintf("what %d idle regions x 3 add", a.regions), "goal", "measured")
	t.AppendRow(table.Row{"memory", mib(sleepingMemoryGoal), mib(a.memory)})
	t.AppendRow(table.Row{"CPU", fmt.Sprintf("%.1f %% of a core", 100*sleepingCPUGoal), fmt.Sprintf("%.1f %% of a core", 100*a.cpu)})
	t.AppendRow(table.Row{"splitting into them", "", a.splitting.Round(time.Millisecond)})
	t.Render()
	return missedGoal(a.memory > sleepingMemoryGoal || a.cpu > sleepingCPUGoal)
}

func mib(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }

func megabytes(bytes int64) string { return fmt.Sprintf("%.1f MB", float64(bytes)/1e6) }

func engineFlag(engine string) []string {
	if engine == "" {
		return nil
	}
	return []string{"--engine", engine}
}

// firstPuts times `flotilla demo --raw --once` from exec until it says that the last of its
// three stores holds the first put.
func firstPuts(binary string, starts int, engine string) (took []time.Duration, err error) {
	offset, err := process.FreeOffset(3)
	if err != nil {
		return nil, err
	}
	for range starts {
		demo := exec.Command(binary, append([]string{"demo", "--raw", "--once", "--port-offset", strconv.Itoa(offset)}, engineFlag(engine)...)...)
		out := &demoOutput{}
		demo.Stdout, demo.Stderr = out, out
		begin := time.Now()
		if err := demo.Run(); err != nil {
			return nil, fmt.Errorf("flotilla demo --raw --once: %w: %s", err, &out.said)
		}
		if out.held.IsZero() {
			return nil, fmt.Errorf("flotilla demo --raw --once does not say that stores hold the put: %s", &out.said)
		}
		took = append(took, out.held.Sub(begin))
	}
	return took, nil
}

// demoOutput is what the demo says, with the time at which it last said that a store
// holds the put.
type demoOutput struct {
	said bytes.Buffer
	held time.Time
}

func (o *demoOutput) Write(text []byte) (int, error) {
	if bytes.Contains(text, []byte(" holds ")) {
		o.held = time.Now()
	}
	return o.said.Write(text)
}

// idle starts a cluster, leaves it alone, and reads its memory and its use of a core.
func idle(binary string, settle time.Duration, engine string) (memory int64, cpu float64, err error) {
	dir, err := os.MkdirTemp("", "flotilla-figures-")
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	dev, err := process.StartDev(ctx, binary, dir, 3, engineFlag(engine)...)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, dev.Stop(20*time.Second)) }()
	before, err := dev.CPU()
	if err != nil {
		return 0, 0, err
	}
	time.Sleep(settle)
	after, err := dev.CPU()
	if err != nil {
		return 0, 0, err
	}
	memory, err = dev.Memory()
	return memory, (after - before).Seconds() / settle.Seconds(), err
}
