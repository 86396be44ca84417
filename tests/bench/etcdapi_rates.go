package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// An etcdLoad is a row in the benchmarks of etcd's API.
type etcdLoad struct {
	name, op string
	inFlight int
	goal     goal // may be nil
}

// The loads in which a put ends with its event.
const (
	eventHere      = "event-here"
	eventElsewhere = "event-elsewhere"
)

// etcdLoads has the reads first, while each key has one version. The last load adds a gateway.
var etcdLoads = []etcdLoad{
	{"gets", "get", 256, rateAtLeast(0.8)},
	{"one-get", "get", 1, latencyAtMost(2)},
	{"page", "scan", 1, nil},
	{"one-put", "put", 1, latencyAtMost(2)},
	{"puts", "put", 256, rateAtLeast(0.8)},
	{"txns", "txn", 256, rateAtLeast(0.8)},
	{eventHere, "put", 1, nil},
	{eventElsewhere, "put", 1, latencyWithin(30 * time.Millisecond)},
}

func loadNames(loads []etcdLoad) string {
	var names []string
	for _, l := range loads {
		names = append(names, l.name)
	}
	return strings.Join(names, ", ")
}

func (p *etcdPlan) choose(loads []etcdLoad) []etcdLoad {
	return filter(loads, func(l etcdLoad) bool { return p.selected.MatchString(l.name) })
}

// etcdRates is the subcommand etcd. It sends the same requests to a gateway and to etcd.
func etcdRates(ctx context.Context, args []string) error {
	p := &etcdPlan{plan: plan{env: []string{noLoadSplits}}}
	flags := p.flags("etcd", 128)
	p.addPairFlags(flags, loadNames(etcdLoads))
	flags.IntVar(&p.keys, "keys", 100_000, "distinct keys")
	regions := flags.Int("regions", 256, "that hold the keys")

	return p.execute(flags, args, func() error {
		loads := p.choose(etcdLoads)
		if p.pairs < 1 || p.keys < max(txnKeys, *regions) || len(loads) == 0 {
			return fmt.Errorf("want a pair, a key for each region, and a -run among %s", loadNames(etcdLoads))
		}

		c := &clusters{plan: p.plan, engine: p.engine}
		return errors.Join(p.againstEtcd(ctx, c, loads, *regions), c.close())
	})
}

func (p *etcdPlan) againstEtcd(ctx context.Context, c *clusters, loads []etcdLoad, regions int) error {
	ours, err := p.start(ctx, "flotilla", 3)
	if err != nil {
		return err
	}
	if err := ours.split(ctx, p.keys, regions); err != nil {
		return errors.Join(err, ours.close())
	}
	if err := c.fill(ctx, ours); err != nil {
		return err
	}
	if err := ours.awaitRow(ctx, key(0)); err != nil {
		return err
	}

	other, err := c.etcd(ctx)
	if err != nil {
		return err
	}
	theirs := other.(*etcd)
	theirs.compares = ours.compares

	return p.report(ctx, loads, regions, func(e etcdLoad) (row, error) {
		if err := theirs.findLeader(ctx); err != nil {
			return row{}, err
		}

		l := p.load(e.op, e.inFlight)
		if e.name == eventHere || e.name == eventElsewhere {
			return p.compareEvents(ctx, ours, theirs, l, e.name == eventElsewhere)
		}
		return p.compareWarm(ctx, entrant{ours, l}, entrant{theirs, l})
	})
}

// report measures the loads, and prints the results with their goals.
func (p *etcdPlan) report(ctx context.Context, loads []etcdLoad, regions int, run func(etcdLoad) (row, error)) error {
	var figures []figure
	for _, l := range loads {
		figures = append(figures, figure{l.name, regions, func(context.Context) (row, error) { return run(l) }})
	}
	rows, err := measureFigures(ctx, p.plan, p.engine, figures)
	if err != nil {
		return err
	}

	report{
		Machine: machine(), GOMAXPROCS: runtime.GOMAXPROCS(0), ValueSize: p.valueSize, Keys: p.keys,
		Pairs: p.pairs, Seconds: p.duration.Seconds(), Rows: rows,
	}.print(os.Stdout)

	fmt.Println("\nour CPU in µs for one operation, and the goals:")
	t := newTable(os.Stdout, "op", "gateways", "stores", "scheduler", "load", "goal")
	for i, r := range rows {
		part := func(of func(result) time.Duration) string { return micros(median(r.Ours, of)) }
		cells := table.Row{
			r.Op,
			part(func(r result) time.Duration { return r.CPU - r.StoreCPU - r.SchedulerCPU - r.LoadCPU }),
			part(func(r result) time.Duration { return r.StoreCPU }),
			part(func(r result) time.Duration { return r.SchedulerCPU }),
			part(func(r result) time.Duration { return r.LoadCPU }),
		}
		if judge := loads[i].goal; judge != nil {
			cells = append(cells, judge(r))
		}
		t.AppendRow(cells)
	}
	t.Render()
	return nil
}

// compareEvents times puts until their events. Elsewhere is a second gateway, or a follower of etcd.
func (p *etcdPlan) compareEvents(ctx context.Context, ours *etcdAPI, theirs *etcd, l load, elsewhere bool) (row, error) {
	endpoints := [2]string{ours.leader, theirs.leader}
	if elsewhere {
		starting, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		g, err := ours.cluster.StartEtcdGateway(starting, etcdKeyspace)
		if err != nil {
			return row{}, err
		}
		follower := slices.IndexFunc(theirs.endpoints, func(e string) bool { return e != theirs.leader })
		endpoints = [2]string{g.Etcd, theirs.endpoints[follower]}
	}

	var both [2]watched
	for i, s := range []side{ours, theirs} {
		c, err := newEtcdClient(endpoints[i])
		if err != nil {
			return row{}, err
		}
		defer func() { _ = c.Close() }() // it only ends the watch

		both[i] = watched{s, c.Watch(ctx, "", clientv3.WithPrefix())} // returns when the watch exists
	}
	return p.compareWarm(ctx, entrant{watchedAPI{both[0], ours}, l}, entrant{both[1], l})
}

// watched is a side whose put returns when the event has arrived too. It takes one worker.
type watched struct {
	side
	events clientv3.WatchChan
}

func (w watched) put(ctx context.Context, worker int, key, value []byte) error {
	if err := w.side.put(ctx, worker, key, value); err != nil {
		return err
	}

	select {
	case r := <-w.events:
		if len(r.Events) != 1 || !bytes.Equal(r.Events[0].Kv.Value, value) {
			return errors.Join(fmt.Errorf("got %d events, want only that of %s", len(r.Events), key), r.Err())
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("no event for %s: %w", key, ctx.Err())
	}
}

// tune does nothing, because the puts of the side's own tuning would leave events behind.
func (watched) tune(context.Context, load) error { return nil }

// watchedAPI keeps the scheduler's CPU apart from that of the gateways.
type watchedAPI struct {
	watched
	scheduled
}
