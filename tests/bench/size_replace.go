package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/tests/bench/internal/kubeload"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

// replaceHost loses the third host beside updates and the load of Kubernetes, and replaces it as the
// manual says. The time counts from the loss until the cluster would survive another.
func (c *sizeCluster) replaceHost(ctx context.Context, nodes int) (values, error) {
	const lost = 2
	old := c.production.Hosts[lost]
	next := old + "0"

	k, err := c.startKubernetes(ctx, nodes)
	if err != nil {
		return nil, err
	}
	defer k.Close()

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
	replayed, stopped := k.Stop()
	if stopped != nil {
		err = errors.Join(err, fmt.Errorf("the load of Kubernetes: %w", stopped))
	}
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
		{"p99 of Kubernetes's writes, ms", inMillis(replayed.Writes.P99)},
		{"its slowest write, ms", inMillis(replayed.Writes.Most)},
		{"failed requests", float64(used.retries + replayed.Repeated)},
	}...), errors.Join(c.checkPlannedDisk(), c.checkAll(ctx), k.Check(ctx))
}

// startKubernetes starts a load whose API servers use all endpoints, and repeat their failed requests.
func (c *sizeCluster) startKubernetes(ctx context.Context, nodes int) (*kubeload.Cluster, error) {
	k, err := kubeload.New(kubeload.Options{
		Nodes: nodes, Pods: nodes * kubeload.PodsPerNode, Patience: recoveryLimit,
		Dial: func(int) (*clientv3.Client, error) {
			dialed, err := c.dialEtcd(c.endpoints...)
			return dialed.Client, err
		},
	})
	if err != nil {
		return nil, err
	}
	if err = k.Fill(ctx); err == nil {
		err = k.Start(ctx)
	}
	if err != nil {
		k.Close()
		return nil, err
	}
	return k, nil
}

// loseHost kills the servers of a host, and deletes their data.
func (c *sizeCluster) loseHost(index int) error {
	if err := c.supervisor.remove(c.production.Stores[index].Process.Name); err != nil {
		return err
	}
	return os.RemoveAll(c.production.Path(c.production.Hosts[index], "data"))
}

func (c *sizeCluster) addHost(ctx context.Context, host, replaced string) error {
	p := c.production
	if err := c.runToEnd(ctx, c.command(commandRole+"-init", "init", p.Path(), "--hosts", host, "--replace", replaced)); err != nil {
		return err
	}

	_, err := c.supervisor.start(c.command("server-4", "server", "--config", p.Path(host, "server.toml")))
	return err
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
