package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	pprofile "github.com/google/pprof/profile"
)

// The steps that only one goroutine at a time takes for a keyspace, by a function on their stacks.
var serialSteps = []struct{ name, function string }{
	{"CPU of the writer's loop, µs", "etcdstore.(*writer).run"},
	{"CPU of publishing, µs", "etcdstore.(*writer).endFlights"},
	{"CPU of the folder's loop, µs", "etcdstore.(*folder).step"},
	{"CPU of new bases, µs", "etcdstore.(*state).withBase"},
}

const writerTime = "time of the writer's loop, µs"

func serialReadings() []reading {
	readings := []reading{perSecond, special(writerTime)}
	for _, step := range serialSteps {
		readings = append(readings, special(step.name))
	}
	return append(readings, serversCPU)
}

// serialCosts measures what each update of some size costs the store that sequences it.
func serialCosts(size int) runner {
	return func(ctx context.Context, e experiment) (r row, _ error) {
		for range e.turns {
			run, err := serialRun(ctx, target{experiment: e, side: e.side}, size)
			if err != nil {
				return r, err
			}
			r.Ours = append(r.Ours, run)
		}
		return r, nil
	}
}

func serialRun(ctx context.Context, t target, size int) (r result, err error) {
	sequencer := t.cluster.Stores[0]
	busy := fmt.Sprintf("flotilla_sequencer_busy_seconds_total{keyspace=%q}", etcdKeyspace)
	update, err := t.prepareUniform(ctx, size, updaters)
	if err != nil {
		return r, err
	}
	if _, err := t.repeatAfter(ctx, 0, updaters, update); err != nil { // until folds and new bases are steady
		return r, err
	}

	before, err := sequencer.Metric(ctx, busy)
	if err != nil {
		return r, err
	}
	t.profiled, t.profileDir = true, filepath.Join(t.dir, "profiles")
	t.duration = max(t.duration.Truncate(time.Second), time.Second) // a profile lasts whole seconds
	if r, err = t.repeatAfter(ctx, 0, updaters, update); err != nil {
		return r, err
	}
	after, err := sequencer.Metric(ctx, busy)
	if err != nil {
		return r, err
	}

	r.special, err = cpuOfSteps(filepath.Join(t.profileDir, sequencer.Name+".cpu"))
	if err != nil {
		return r, err
	}
	r.special[writerTime] = after - before
	for name := range r.special {
		r.special[name] *= 1e6 / float64(r.Ops)
	}
	return r, nil
}

// cpuOfSteps returns the seconds of each serial step in a profile.
func cpuOfSteps(file string) (map[string]float64, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	p, err := pprofile.ParseData(data)
	if err != nil {
		return nil, err
	}

	seconds := make(map[string]float64)
	for _, step := range serialSteps {
		inStep := func(l *pprofile.Location) bool {
			return slices.ContainsFunc(l.Line, func(line pprofile.Line) bool { return strings.HasSuffix(line.Function.Name, step.function) })
		}
		for _, sample := range p.Sample {
			if slices.ContainsFunc(sample.Location, inStep) {
				seconds[step.name] += float64(sample.Value[1]) / 1e9
			}
		}
	}
	return seconds, nil
}
