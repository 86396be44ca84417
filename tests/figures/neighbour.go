package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/measure"
)

// The goal of quotas: an application's p99 beside a flood, against its p99 alone.
const (
	neighbourGoal = 2

	steadyRate  = 1000 // requests a second of the application
	floodFactor = 10
	floodLead   = 1500 * time.Millisecond // in which the flood uses up its burst and fills the queues
	noisyName   = "noisy"
)

// noisyOptions turn retries off, which would add to the rate that is offered.
var noisyOptions = client.Options{Keyspace: noisyName, Budget: time.Nanosecond}

// neighbourLoad is one behaviour of the neighbour, and what was measured beside it.
type neighbourLoad struct {
	name      string
	factor    int  // of the quota
	unlimited bool // the quota is lifted
	apart     bool // the client has a process of its own

	p99               [2][]float64 // alone and beside it
	offered, admitted []float64
}

// neighbour measures a steady application, in turns alone and beside each load of another keyspace.
// The goal is for the first load. The others show what a quota can change on this machine.
func (t *trial) neighbour(ctx context.Context) error {
	c, err := t.start(ctx, false)
	if err != nil {
		return err
	}
	steady, err := t.install(ctx, c, "steady", true)
	if err != nil {
		return err
	}
	noisy, err := t.install(ctx, c, noisyName, true)
	if err != nil {
		return err
	}
	if noisy.kv, err = t.dial(ctx, c, noisyOptions); err != nil {
		return err
	}
	loads := []*neighbourLoad{
		{name: "floods", factor: floodFactor},
		{name: "floods from a process of low priority", factor: floodFactor, apart: true},
		{name: "keeps to its quota", factor: 1},
		{name: "floods, and has no quota", factor: floodFactor, unlimited: true},
	}
	for range t.pairs + 1 {
		for _, l := range loads {
			if err := l.measure(ctx, steady, noisy, t.quota); err != nil {
				return err
			}
		}
	}
	return reportNeighbour(loads, float64(t.quota*len(c.Stores)))
}

// measure adds a pair of runs. The quota is that of each store.
func (l *neighbourLoad) measure(ctx context.Context, steady, noisy *application, quota int) error {
	rate := l.factor * quota * len(noisy.cluster.Stores)
	if l.unlimited {
		quota = 0
	}
	if _, _, err := keyspaceadmin.New(noisy.cluster.Admin()).SetQuota(ctx, noisyName, keyspaceadmin.QuotaRequest{Requests: new(uint64(quota))}); err != nil {
		return err
	}
	alone, measured := steady.offer(ctx, steadyRate, 0), make(chan *offering, 1)
	go func() { measured <- steady.offer(ctx, steadyRate, floodLead) }()
	flood := noisy.flood
	if l.apart {
		flood = noisy.floodApart
	}
	offered, admitted, err := flood(ctx, rate)
	beside := <-measured
	if err := errors.Join(err, alone.failure, alone.rejection, beside.failure, beside.rejection); err != nil {
		return err
	}
	l.p99[0], l.p99[1] = append(l.p99[0], alone.p99()), append(l.p99[1], beside.p99())
	l.offered, l.admitted = append(l.offered, offered), append(l.admitted, admitted)
	return nil
}

// reportNeighbour prints the table. The quota is that of all stores.
func reportNeighbour(loads []*neighbourLoad, quota float64) error {
	table := newTable(fmt.Sprintf("%d requests a second beside a neighbour that", steadyRate), "goal", "ratio", "p99 alone, ms", "p99 beside it, ms", "offered", "admitted")
	missed := false
	for i, l := range loads {
		alone, beside := l.p99[0][1:], l.p99[1][1:] // the first pair is to warm up
		ratio := measure.Ratio(beside, alone)
		goal, offered, admitted := "", measure.Median(l.offered[1:]), measure.Median(l.admitted[1:])
		if i == 0 {
			goal = fmt.Sprint(neighbourGoal)
			missed = ratio.Median > neighbourGoal || offered < 0.95*floodFactor*quota || admitted < 0.9*quota || admitted > 1.1*quota
		}
		table.AppendRow([]any{l.name, goal, ratio, measure.SpreadOf(alone), measure.SpreadOf(beside), fmt.Sprintf("%.0f/s", offered), fmt.Sprintf("%.0f/s", admitted)})
	}
	table.Render()
	return missedGoal(missed)
}

// flood offers a rate for one run, and returns the requests a second that it sent and that succeeded.
func (a *application) flood(ctx context.Context, rate int) (offered, admitted float64, _ error) {
	o := a.offer(ctx, rate, floodLead)
	return float64(len(o.latencies)) / latencyRun.Seconds(), float64(o.served) / latencyRun.Seconds(), o.failure
}

// floodApart is flood in a process that yields the CPU to all others. That is as near as one machine
// comes to a client on another.
func (a *application) floodApart(ctx context.Context, rate int) (offered, admitted float64, _ error) {
	self, err := os.Executable()
	if err != nil {
		return 0, 0, err
	}
	child := exec.CommandContext(ctx, "nice", "-n", "19", self, "-flood", fmt.Sprint(rate), strings.Join(a.cluster.Endpoints(), ","))
	child.Stderr = os.Stderr
	out, err := child.Output()
	if err == nil {
		_, err = fmt.Sscan(string(out), &offered, &admitted)
	}
	return offered, admitted, err
}

// runFlood is the process that floodApart starts.
func runFlood(endpoints string, rate int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	kv, err := client.Dial(ctx, strings.Split(endpoints, ","), nil, noisyOptions)
	if err != nil {
		return err
	}
	defer kv.Close()
	offered, admitted, err := (&application{kv: kv, raw: true}).flood(ctx, rate)
	fmt.Println(offered, admitted)
	return err
}
