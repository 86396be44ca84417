package ycsb

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// command is go-ycsb, aimed at the cluster.
type command struct {
	binary, workloads string
	kind              string // raw or txn
}

func scheduler(t *testing.T) string {
	t.Helper()
	address := os.Getenv("FLOTILLA_SCHEDULER")
	if address == "" {
		t.Fatal("FLOTILLA_SCHEDULER is not set; `make compat` starts a cluster and sets it")
	}
	return address
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%+v", err)
	}
}

func build(t *testing.T, kind string) command {
	t.Helper()
	ask := func(arguments ...string) string {
		c := exec.Command("go", arguments...)
		c.Stderr = os.Stderr
		out, err := c.Output()
		check(t, err)
		return strings.TrimSpace(string(out))
	}
	module := ask("list", "-m", "-f={{.Dir}}", "github.com/pingcap/go-ycsb")
	return command{binary: ask("tool", "-n", "go-ycsb"), workloads: filepath.Join(module, "workloads"), kind: kind}
}

// summary is what a run reports.
type summary struct {
	counts map[string]int // by row: READ, UPDATE_ERROR, TOTAL and so on
	errors []string
}

// run runs `go-ycsb load` or `go-ycsb run` with a workload's file. The properties override
// those of the file.
func (c command) run(t *testing.T, verb, workload string, properties map[string]any) summary {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	file := filepath.Join(t.TempDir(), "summary.json")
	arguments := []string{verb, "tikv", "-P", filepath.Join(c.workloads, "workload"+workload)}
	for _, more := range []map[string]any{{
		"tikv.pd": scheduler(t), "tikv.type": c.kind, "dataintegrity": true, "silence": false,
		"outputstyle": "json", "measurement.output_file": file,
		"debug.pprof": "127.0.0.1:0", // the default is a fixed port on every interface
	}, properties} {
		for name, value := range more {
			arguments = append(arguments, "-p", fmt.Sprintf("%s=%v", name, value))
		}
	}
	out, err := exec.CommandContext(ctx, c.binary, arguments...).CombinedOutput()
	if err != nil {
		t.Fatalf("go-ycsb %v: %v\n%s", arguments, err, out[max(0, len(out)-4000):])
	}

	text, err := os.ReadFile(file)
	check(t, err)
	var rows []struct {
		Operation string
		Count     int `json:",string"`
	}
	check(t, json.Unmarshal(text, &rows))
	s := summary{counts: map[string]int{}}
	for _, row := range rows {
		s.counts[row.Operation] = row.Count
	}
	for line := range strings.Lines(string(out)) {
		if text, found := strings.CutPrefix(line, "operation err: "); found {
			s.errors = append(s.errors, text)
		}
	}
	t.Log(s.counts)
	return s
}
