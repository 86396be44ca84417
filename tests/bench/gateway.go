package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/tests/bench/internal/httpload"
)

// gatewayGoal is the least ratio of our rate to that of etcd's JSON gateway.
const gatewayGoal = 2

// overHTTP is a side whose puts and gets go through its gateway, on one connection for each worker.
type overHTTP struct {
	side
	api   httpload.API
	host  string
	conns []*httpload.Conn
}

func (h *overHTTP) put(ctx context.Context, worker int, key, value []byte) error {
	return h.api.Put(ctx, h.conns[worker], key, value)
}

func (h *overHTTP) get(ctx context.Context, worker int, key []byte) ([]byte, error) {
	return h.api.Get(ctx, h.conns[worker], key)
}

// tune connects, in etcd to the present leader, and warms up.
func (h *overHTTP) tune(ctx context.Context, l load) error {
	if e, ok := h.side.(*etcd); ok {
		if err := e.findLeader(ctx); err != nil {
			return err
		}
		h.host = strings.TrimPrefix(e.leader, "http://")
	}
	h.disconnect()
	for range l.inFlight {
		c, err := httpload.Dial(h.host)
		if err != nil {
			return err
		}
		h.conns = append(h.conns, c)
	}
	l.duration = min(l.duration, time.Second)
	_, err := l.measure(ctx, h)
	return err
}

func (h *overHTTP) connections() int { return len(h.conns) }

func (h *overHTTP) disconnect() {
	for _, c := range h.conns {
		_ = c.Close() // no request is in progress
	}
	h.conns = nil
}

// measureGateway compares the gateways. Each of our clusters meets a new etcd.
func measureGateway(ctx context.Context, p plan, engine string) (rows []row, err error) {
	for _, regions := range p.regions {
		for _, keys := range []string{"raw", "txn"} {
			c := &clusters{plan: p.of(fmt.Sprint(keys, regions)), engine: engine}
			more, err := compareGateways(ctx, c, keys, regions)
			if err = errors.Join(err, c.close()); err != nil {
				return nil, err
			}
			rows = append(rows, more...)
		}
	}
	return rows, nil
}

func compareGateways(ctx context.Context, c *clusters, keys string, regions int) (rows []row, err error) {
	ours, theirs := &overHTTP{api: httpload.Flotilla{}}, &overHTTP{api: httpload.Etcd{}}
	defer ours.disconnect()
	defer theirs.disconnect()
	if ours.side, ours.host, err = c.gateway(ctx, keys, regions); err != nil {
		return nil, err
	}
	if theirs.side, err = c.etcd(ctx); err != nil {
		return nil, err
	}
	var figures []figure
	for _, op := range []string{"put", "get"} {
		for _, n := range c.plan.inFlight {
			l := c.plan.load(op, n)
			figures = append(figures, figure{"HTTP " + keys + " " + op, regions, func(ctx context.Context) (row, error) {
				return c.plan.compare(ctx, entrant{ours, l}, entrant{theirs, l})
			}})
		}
	}
	return measureFigures(ctx, c.plan, c.engine, figures)
}

// gateway starts and fills a cluster with a gateway, whose CPU counts as the cluster's.
func (c *clusters) gateway(ctx context.Context, keys string, regions int) (s side, host string, err error) {
	f, err := startFlotilla(ctx, c.plan, c.engine, keys, regions)
	if err != nil {
		return nil, "", err
	}
	var filled bulkWriter = f
	if keys == "txn" {
		filled = transactions{flotilla: f}
	}
	if err := c.fill(ctx, filled); err != nil {
		return nil, "", err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	g, err := f.cluster.StartGateway(ctx)
	if err != nil {
		return nil, "", err
	}
	return filled, g.Address, nil
}

func printGatewayGoal(w io.Writer, rows []row) {
	fmt.Fprintf(w, "\nthe goal is %d times the rate of etcd's JSON gateway:\n", gatewayGoal)
	for _, r := range rows {
		fmt.Fprintf(w, "  %s: %v, %s\n", r.title(), r.ratio(rate), verdict(r.ratio(rate).Median >= gatewayGoal))
	}
}
