package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

var hostRoles = []string{"scheduler", "store", "gateway"}

// replaceHost loses the third host beside updates, and replaces it as the manual says. The time
// counts from the loss until the cluster would survive another.
func (c *sizeCluster) replaceHost(ctx context.Context) (values, error) {
	const lost = 2
	old := c.production.Hosts[lost]
	next := old + "0"

	var used cost
	latencies, err := c.besideUpdates(ctx, func() (err error) {
		used, err = c.meter(func() error {
			if err := c.loseHost(lost); err != nil {
				return err
			}
			if err := c.addHost(ctx, next, old); err != nil {
				return err
			}
			if _, err := c.production.Run(ctx, "host", "remove", old, "--yes"); err != nil {
				return err
			}
			return c.awaitRedundancy(ctx)
		})
		return err
	})
	if err != nil {
		return nil, err
	}

	c.endpoints[lost], c.dataDirs[lost] = c.endpointAt(next), c.production.Path(next, "data", "store")
	if err := c.connect(ctx); err != nil {
		return nil, err
	}

	return append(used.perCall(1), values{
		{"on the new store, MiB", float64(allocated(c.dataDirs[lost])) / mebibyte},
		{"p99 of the updates beside it, ms", inMillis(measure.Percentile(latencies, 99))},
		{"slowest update, ms", inMillis(slices.Max(latencies))},
		{"failed requests", float64(used.retries)},
	}...), errors.Join(c.checkPlannedDisk(), c.checkAll(ctx))
}

// loseHost kills the servers of a host, and deletes their data.
func (c *sizeCluster) loseHost(index int) error {
	var names []string
	for _, role := range hostRoles {
		names = append(names, fmt.Sprint(role, "-", index+1))
	}

	if err := c.supervisor.remove(names...); err != nil {
		return err
	}
	return os.RemoveAll(c.production.Path(c.production.Hosts[index], "data"))
}

func (c *sizeCluster) addHost(ctx context.Context, host, replaced string) error {
	p := c.production
	if err := c.runToEnd(ctx, c.command(commandRole+"-init", "init", p.Path(), "--hosts", host, "--replace", replaced)); err != nil {
		return err
	}

	for _, role := range hostRoles {
		if _, err := c.supervisor.start(c.command(role+"-4", role, "--config", p.Path(host, role+".toml"))); err != nil {
			return err
		}
	}
	return nil
}

func (c *sizeCluster) awaitRedundancy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()

	return process.Poll(ctx, time.Second, func() error {
		status, err := c.production.Run(ctx, "status")
		if err == nil && !bytes.Contains(status, []byte("survives the loss of 1 store or 1 scheduler")) {
			err = fmt.Errorf("the cluster would not survive another loss:\n%s", status)
		}
		return err
	})
}
