package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/tests/measure"
)

// ycsbModule is the module that has go-ycsb as a tool.
const ycsbModule = "tests/compat/ycsb"

// ycsb is the unmodified go-ycsb.
type ycsb struct {
	plan              plan
	binary, workloads string
}

// ycsbSide is a cluster, and how go-ycsb reaches it.
type ycsbSide struct {
	side
	driver     string
	properties []string
}

// ycsbKey is the key of a record, with the properties that run sets.
func ycsbKey(i int) []byte { return fmt.Appendf(nil, "usertable:user%08d", i) }

func buildYCSB(ctx context.Context, p plan) (ycsb, error) {
	ask := func(args ...string) (string, error) {
		c := exec.CommandContext(ctx, "go", args...)
		c.Dir, c.Stderr = ycsbModule, os.Stderr
		out, err := c.Output()
		return strings.TrimSpace(string(out)), err
	}
	binary, err := ask("tool", "-n", "go-ycsb")
	if err != nil {
		return ycsb{}, fmt.Errorf("build go-ycsb, which works only from the root of the repository: %w", err)
	}
	source, err := ask("list", "-m", "-f={{.Dir}}", "github.com/pingcap/go-ycsb")
	return ycsb{p, binary, filepath.Join(source, "workloads")}, err
}

// measureYCSB runs workloads A, B, C and F on a raw cluster and on etcd.
func measureYCSB(ctx context.Context, p plan, engine string) (rows []row, err error) {
	y, err := buildYCSB(ctx, p)
	if err != nil {
		return nil, err
	}
	c, regions := clusters{plan: p, engine: engine}, slices.Max(p.regions)
	defer func() { err = errors.Join(err, c.close()) }()
	p.key = ycsbKey
	raw, err := startFlotilla(ctx, p, engine, "raw", regions)
	if err != nil {
		return nil, err
	}
	c.started = append(c.started, raw)
	etcd, err := startEtcd(ctx, filepath.Join(p.dir, engine, "etcd"), time.Minute)
	if err != nil {
		return nil, err
	}
	c.started = append(c.started, etcd)
	sides := [2]ycsbSide{
		{raw, "tikv", []string{"tikv.type=raw", "tikv.conncount=1", "tikv.pd=" + raw.cluster.Scheduler.Address}},
		{etcd, "etcd", []string{"etcd.endpoints=" + etcd.leader}},
	}
	for _, s := range sides {
		if _, err := y.run(ctx, s, "load", "a", p.keys); err != nil {
			return nil, err
		}
	}
	var figures []figure
	for _, workload := range []string{"a", "b", "c", "f"} {
		figures = append(figures, figure{"go-ycsb " + strings.ToUpper(workload), regions, func(ctx context.Context) (row, error) {
			return y.compare(ctx, sides, workload)
		}})
	}
	return measureFigures(ctx, p, engine, figures)
}

// compare alternates between the sides. go-ycsb ends after a number of operations, so a first run
// finds out how many take the plan's duration.
func (y ycsb) compare(ctx context.Context, sides [2]ycsbSide, workload string) (row, error) {
	threads := slices.Max(y.plan.inFlight)
	var operations [2]int
	for i, s := range sides {
		r, err := y.run(ctx, s, "run", workload, 40*threads)
		if err != nil {
			return row{}, err
		}
		operations[i] = threads * max(1, int(r.Rate*y.plan.duration.Seconds())/threads)
	}

	runs, err := measure.Alternate(y.plan.pairs, func(i int) (result, error) {
		return y.run(ctx, sides[i], "run", workload, operations[i])
	})
	if err != nil {
		return row{}, err
	}
	return row{InFlight: threads, Ours: runs[0], Against: sides[1].name(), Connections: 1, Theirs: runs[1]}, nil
}

// run runs `go-ycsb load` or `go-ycsb run`.
func (y ycsb) run(ctx context.Context, s ycsbSide, verb, workload string, operations int) (r result, err error) {
	summary := filepath.Join(y.plan.dir, "ycsb.json")
	args := []string{verb, s.driver, "-P", filepath.Join(y.workloads, "workload"+workload)}
	for _, property := range append([]string{
		fmt.Sprint("recordcount=", y.plan.keys), fmt.Sprint("operationcount=", operations), fmt.Sprint("threadcount=", slices.Max(y.plan.inFlight)),
		"insertorder=ordered", "zeropadding=8",
		"writeallfields=true", // or etcd's driver would replace a record with one of its fields
		"outputstyle=json", "measurement.output_file=" + summary,
		"debug.pprof=127.0.0.1:0", // the default is a fixed port on every interface
	}, s.properties...) {
		args = append(args, "-p", property)
	}
	before, err := takeMeter(ctx, s)
	if err != nil {
		return r, err
	}
	command := exec.CommandContext(ctx, y.binary, args...)
	out, err := command.CombinedOutput()
	if err != nil {
		return r, fmt.Errorf("go-ycsb %s %s: %w\n%s", verb, s.driver, err, out[max(0, len(out)-2000):])
	}
	after, err := takeMeter(ctx, s)
	if err != nil {
		return r, err
	}
	rows, err := os.ReadFile(summary)
	if err != nil {
		return r, err
	}
	if r, err = ycsbResult(out, rows, operations); err != nil {
		return r, fmt.Errorf("go-ycsb %s %s: %w", verb, s.driver, err)
	}
	own := command.ProcessState.UserTime() + command.ProcessState.SystemTime()
	r.CPU = (after.cpu - before.cpu + own) / time.Duration(r.Ops)
	if r.Counters = after.since(before, r.Ops); r.Counters != nil {
		r.Counters["go_ycsb_microseconds"] = float64(own.Microseconds()) / float64(r.Ops)
	}
	return r, nil
}

var ycsbDuration = regexp.MustCompile(`Run finished, takes (\S+)`)

// ycsbResult reads the output and the summary of a run. Any failed operation is an error.
func ycsbResult(out, summary []byte, operations int) (result, error) {
	var rows []struct {
		Operation string
		Count     int `json:",string"`
		P50       int `json:"50th(us),string"`
		P99       int `json:"99th(us),string"`
	}
	if err := json.Unmarshal(summary, &rows); err != nil {
		return result{}, err
	}
	r, total := result{Ops: int64(operations)}, 0
	for _, row := range rows {
		if strings.HasSuffix(row.Operation, "_ERROR") {
			return r, fmt.Errorf("%d operations ended in %s", row.Count, row.Operation)
		}
		if row.Operation == "TOTAL" { // a read-modify-write counts twice here
			total, r.P50, r.P99 = row.Count, time.Duration(row.P50)*time.Microsecond, time.Duration(row.P99)*time.Microsecond
		}
	}
	finished := ycsbDuration.FindSubmatch(out)
	if finished == nil || total < operations {
		return r, fmt.Errorf("only %d of %d operations have ended", total, operations)
	}
	took, err := time.ParseDuration(string(finished[1]))
	r.Rate = float64(operations) / took.Seconds()
	return r, err
}
