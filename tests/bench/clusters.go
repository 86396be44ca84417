package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/flotillakv/flotilla/kv/client"
)

// clusters starts and fills the sides of one engine, and closes them. The first write decides
// whether a cluster of ours holds raw keys or those of transactions, so there is one for each.
type clusters struct {
	plan    plan
	engine  string
	started []side
	clients []*client.Client // besides those of the sides
}

func (c *clusters) raw(ctx context.Context, regions int) (side, error) {
	f, err := startFlotilla(ctx, c.plan, c.engine, "raw", regions)
	if err != nil {
		return nil, err
	}
	return f, c.fill(ctx, f)
}

func (c *clusters) etcd(ctx context.Context) (side, error) {
	e, err := startEtcd(ctx, filepath.Join(c.plan.dir, c.engine, "etcd"), 0)
	if err != nil {
		return nil, err
	}
	return e, c.fill(ctx, e)
}

func (c *clusters) txn(ctx context.Context, regions int) (transactions, error) {
	f, err := startFlotilla(ctx, c.plan, c.engine, "txn", regions)
	if err != nil {
		return transactions{}, err
	}
	t := transactions{flotilla: f}
	return t, c.fill(ctx, t)
}

// twoPhases returns a cluster with a client that never commits in one round.
func (c *clusters) twoPhases(ctx context.Context, t transactions) (transactions, error) {
	f := *t.flotilla
	var err error
	f.client, err = client.Dial(ctx, []string{f.cluster.Scheduler.Address}, nil, client.Options{Protocol: client.TwoPhases})
	if err == nil {
		c.clients = append(c.clients, f.client)
	}
	return transactions{flotilla: &f}, err
}

func (c *clusters) fill(ctx context.Context, s bulkWriter) error {
	c.started = append(c.started, s)
	if err := c.plan.load("put", 0).fillInBulk(ctx, s); err != nil {
		return fmt.Errorf("%s: fill: %w", s.name(), err)
	}
	return nil
}

func (c *clusters) close() (err error) {
	for _, other := range c.clients {
		other.Close()
	}
	for _, s := range c.started {
		err = errors.Join(err, s.close())
	}
	c.started, c.clients = nil, nil
	return err
}
