package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	besideComputing = "beside the same CPU load"

	failedRequests  = "requests that failed"
	busyCores       = "cores busy"
	openConnections = "connections of the gateway"
	gatewayPeak     = "peak memory of the gateway, MiB"
	pageTime        = "time for the page, ms"
)

var neighbourReadings = []reading{
	reading{name: "p99, ms", of: func(r result) float64 { return inMillis(r.P99) }}.atMost(3),
	medianTime, special(failedRequests).within(0), special(busyCores), special(openConnections), special(gatewayPeak),
}

var pageReadings = []reading{special(pageTime), special(gatewayPeak)}

// besideNeighbour measures an ordinary application beside one with a habit, through one gateway. In the
// other turns that neighbour is paused, and a process that only computes keeps as many cores busy.
func besideNeighbour(habit string) runner {
	return func(ctx context.Context, e experiment) (r row, err error) {
		r.Against = besideComputing
		if err := e.cluster.RestartGateways(ctx); err != nil { // for their peak memory
			return r, err
		}
		if err := e.settle(ctx, quietSample); err != nil {
			return r, err
		}
		alone, err := e.measureOrdinary(ctx)
		if err != nil {
			return r, err
		}

		other, err := e.startNeighbour(ctx, habit, 0)
		if err != nil {
			return r, err
		}
		defer func() { err = errors.Join(err, other.Kill()) }()

		for range e.turns {
			beside, err := e.measureOrdinary(ctx, other)
			if err != nil {
				return r, err
			}
			control, err := e.measureControl(ctx, other, beside.special[busyCores]-alone.special[busyCores])
			if err != nil {
				return r, err
			}
			r.Ours, r.Theirs = append(r.Ours, beside), append(r.Theirs, control)
		}
		return r, nil
	}
}

func (e experiment) measureControl(ctx context.Context, other *process.Process, cores float64) (r result, err error) {
	if err := other.Pause(); err != nil {
		return r, err
	}
	computing, err := e.startNeighbour(ctx, onlyComputes, max(cores, 0))
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, computing.Kill(), other.Resume()) }()

	if err := env.Real().Sleep(ctx, e.rest); err != nil { // the servers finish what the neighbour has sent
		return r, err
	}
	return e.measureOrdinary(ctx, computing)
}

// etcdApp returns an application whose keys have a prefix, as it reaches the first gateway.
func (e experiment) etcdApp(ctx context.Context, name, prefix string, keys, size int) (*process.App, error) {
	if app := e.apps[name]; app != nil {
		return app, nil
	}
	app, err := e.cluster.AddEtcdApp(ctx, name)
	if err != nil {
		return nil, err
	}
	c, err := (&etcd{tls: app.TLS}).dial(app.Endpoints[0])
	if err != nil {
		return nil, err
	}
	defer c.Close()

	e.apps[name] = app
	return app, e.fillOnce(ctx, name, func() error {
		return forEach(keys, 4, func(i int) error {
			value := make([]byte, size)
			rand.Read(value)
			_, err := c.Put(ctx, fmt.Sprint(prefix, i), string(value))
			return err
		})
	})
}

// startNeighbour returns when the neighbour's load is complete.
func (e experiment) startNeighbour(ctx context.Context, habit string, cores float64) (*process.Process, error) {
	app, err := e.etcdApp(ctx, "neighbour", "listed/", listedKeys, listedBytes)
	if err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}

	clients := e.leakedClients
	if habit == freezesWatchers {
		clients /= 8
	}
	p, err := process.Start(process.Command{Name: habit, Dir: e.dir, Path: self, Args: []string{
		"neighbour", "-habit", habit, "-dir", app.Dir, "-addr", strings.TrimPrefix(app.Endpoints[0], "https://"),
		"-clients", strconv.Itoa(clients), "-cores", fmt.Sprint(cores),
	}})
	if err != nil {
		return nil, err
	}
	if _, err := p.Line(ctx); err != nil {
		return nil, errors.Join(err, p.Kill())
	}
	return p, nil
}

// measureOrdinary runs an application that sends each kind of request at a steady pace, whether or not
// the earlier ones have returned. The CPU of the further processes counts too.
func (e experiment) measureOrdinary(ctx context.Context, further ...*process.Process) (r result, _ error) {
	c, value := e.ours.at(0), strings.Repeat("v", 10<<10)
	requests := []func(context.Context) error{
		func(ctx context.Context) error { return errorOf(c.Put(ctx, "object", value)) },
		func(ctx context.Context) error { return errorOf(c.Get(ctx, "object")) },
		func(ctx context.Context) error {
			return errorOf(c.Get(ctx, string(key(0)), clientv3.WithRange(string(key(100)))))
		},
	}
	connect := func(ctx context.Context) error {
		clients, err := (&etcd{tls: e.ours.tls, endpoints: e.ours.endpoints[:1]}).dialEach(ctx, 1)
		clients.close()
		return err
	}

	var times timings
	var failed atomic.Int64
	run := func(d time.Duration) (sent int64, _ error) {
		var calls sync.WaitGroup
		defer calls.Wait()
		pace := time.NewTicker(10 * time.Millisecond)
		defer pace.Stop()

		for end := time.Now().Add(d); (<-pace.C).Before(end); sent++ {
			request := requests[int(sent)%len(requests)]
			if sent%25 == 0 {
				request = connect
			}
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
				defer cancel()
				defer times.addSince(time.Now())
				if err := request(ctx); err != nil && failed.Add(1) == 1 {
					fmt.Fprintln(os.Stderr, "the first failure of the ordinary application:", err)
				}
			})
		}
		return sent, ctx.Err()
	}

	if _, err := run(2 * e.warmUp()); err != nil {
		return r, err
	}
	times.take()

	before := totalCPU(further)
	r, err := metered(ctx, e.ours, func() (int64, error) { return run(7 * e.duration) })
	if err != nil {
		return r, err
	}
	r.P50, r.P99 = times.take()
	cores := (r.CPU.Seconds() + (totalCPU(further)-before).Seconds()/float64(r.Ops)) * r.Rate
	r.special = map[string]float64{failedRequests: float64(failed.Load()), busyCores: cores}
	return r, e.readGateway(ctx, r.special)
}

func errorOf[T any](_ T, err error) error { return err }

func totalCPU(processes []*process.Process) (total time.Duration) {
	for _, p := range processes {
		used, _ := p.CPU() // a process that has ended fails when it is killed
		total += used
	}
	return total
}

func (e experiment) readGateway(ctx context.Context, figures map[string]float64) (err error) {
	g := e.cluster.Gateways[0]
	if figures[openConnections], err = g.Metric(ctx, "flotilla_gateway_connections"); err != nil {
		return err
	}
	peak, err := process.PeakMemory(g.PID())
	figures[gatewayPeak] = float64(peak >> 20)
	return err
}

// largePage lists Secrets in one page, as kube-apiserver does at its start, beside a neighbour.
func largePage(habit string) runner {
	return func(ctx context.Context, e experiment) (r row, err error) {
		app, err := e.etcdApp(ctx, "kube", "/registry/secrets/", e.pageMiB, 1<<20)
		if err != nil {
			return r, err
		}
		if err := e.cluster.RestartGateways(ctx); err != nil { // for their peak memory
			return r, err
		}
		c, err := (&etcd{tls: app.TLS}).dial(app.Endpoints[0])
		if err != nil {
			return r, err
		}
		other, err := e.startNeighbour(ctx, habit, 0)
		if err != nil {
			return r, errors.Join(err, c.Close())
		}
		defer func() { err = errors.Join(err, other.Kill(), c.Close()) }()

		for range e.turns {
			if err := env.Real().Sleep(ctx, e.rest); err != nil {
				return r, err
			}

			began := time.Now()
			page, err := c.Get(ctx, "/registry/secrets/", clientv3.WithPrefix(), clientv3.WithLimit(10_000))
			if err != nil {
				return r, err
			} else if len(page.Kvs) != e.pageMiB {
				return r, fmt.Errorf("the page has %d of %d objects", len(page.Kvs), e.pageMiB)
			}

			figures := map[string]float64{pageTime: inMillis(time.Since(began))}
			if err := e.readGateway(ctx, figures); err != nil {
				return r, err
			}
			r.Ours = append(r.Ours, result{special: figures})
		}
		return r, nil
	}
}
