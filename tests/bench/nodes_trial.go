package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/bench/internal/kubeload"
	"github.com/flotillakv/flotilla/tests/process"
)

// maxBackupAge is the age of the newest layer from which the backup job has a backlog.
const maxBackupAge = 30 * time.Second

var errTooSlow = errors.New("too slow")

// nodesTrial is what one side has done for a cluster of one size.
type nodesTrial struct {
	kubeload.Result
	nodes   int
	used    cost
	loadCPU time.Duration
	restart time.Duration
	failure error // why the side has not served the cluster
}

func (t nodesTrial) served() bool { return t.failure == nil }

func (t nodesTrial) cells(side string) []any {
	both := func(l kubeload.Latencies) string {
		return rounded(inMillis(l.Median)) + "; " + rounded(inMillis(l.P99))
	}
	result := "served"
	if !t.served() {
		result = t.failure.Error()
	}
	return []any{
		side, t.nodes, rounded(t.used.seconds), both(t.Writes), both(t.Events), both(t.Gets), rounded(t.restart.Seconds()),
		rounded(sum(t.used.cpu) / t.used.seconds), rounded(t.loadCPU.Seconds() / t.used.seconds), result,
	}
}

// try starts a side, and replays a cluster. A side that is too slow or rejects requests fails only its
// trial. Any wrong value is an error.
func (p nodesPlan) try(ctx context.Context, side string, nodes int) (nodesTrial, error) {
	t := nodesTrial{nodes: nodes}
	err := inNewDir(p.dir, func(dir string) error {
		c, err := p.start(ctx, side, dir)
		if c != nil {
			defer func() { _ = c.close() }() // the directory is deleted anyway
		}
		if err != nil {
			return err
		}
		k, err := kubeload.New(kubeload.Options{
			Nodes: nodes, Pods: nodes * kubeload.PodsPerNode, Limit: nodesLimit,
			Dial: func(server int) (*clientv3.Client, error) {
				dialed, err := c.dialEtcd(c.endpoints[server])
				return dialed.Client, err
			},
		})
		if err != nil {
			return err
		}
		defer k.Close()
		if err := k.Fill(ctx); err != nil {
			return fmt.Errorf("fill: %w", err)
		}
		c.awaitFold(ctx)
		c.awaitIdle(ctx, 15*time.Second)

		switch t.failure = p.replay(ctx, c, k, &t); {
		case t.failure == nil:
			return k.Check(ctx)
		case ctx.Err() == nil && (errors.Is(t.failure, errTooSlow) || errors.Is(t.failure, kubeload.ErrBacklog)):
			return nil
		}
		return t.failure
	})
	return t, err
}

// start returns the cluster also with an error, if that must be closed.
func (p nodesPlan) start(ctx context.Context, side, dir string) (c *sizeCluster, err error) {
	if side == "etcd" {
		c, err = startEtcdAtSize(ctx, dir, [3]string{})
	} else if c, err = startProductionAtSize(ctx, side, process.ProductionOptions{Binary: p.binary, Dir: dir}); err == nil {
		err = cmp.Or(c.addApp(ctx, false), c.startBackupJob())
	}
	if err != nil {
		return c, err
	}
	return c, c.connect(ctx)
}

// replay runs the load, and returns nil if the side has served it.
func (p nodesPlan) replay(ctx context.Context, c *sizeCluster, k *kubeload.Cluster, t *nodesTrial) error {
	if err := k.Start(ctx); err != nil {
		return err
	}
	work := func() (err error) {
		before, _ := ownCPU() // it only explains the result
		t.used, err = c.meter(func() error { return p.disturb(k, t) })
		after, _ := ownCPU()
		t.loadCPU = after - before
		return err
	}
	var err, stopped error
	if p.profiles != "" && c.production != nil {
		err = profileDuring(ctx, c, filepath.Join(p.profiles, fmt.Sprint(t.nodes)), p.duration, work)
	} else {
		err = work()
	}

	t.Result, stopped = k.Stop()
	if max(t.Writes.P99, t.Events.P99) >= nodesLimit {
		err = cmp.Or(err, errTooSlow)
	}
	if err := cmp.Or(err, stopped); err != nil || c.production == nil {
		return err
	}
	return c.checkBackupAge(ctx)
}

// disturb lasts for the trial. It restarts an API server early, because most trials fail there, and
// compacts when there is much history.
func (p nodesPlan) disturb(k *kubeload.Cluster, t *nodesTrial) error {
	ctx, end := context.WithCancelCause(k.Context())
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer end(nil)
	begin := time.Now()
	tasks.Go(func() {
		if env.Real().Sleep(ctx, p.duration/10) != nil {
			return
		}
		stopped := time.Now()
		err := k.Restart()
		t.restart = time.Since(stopped)
		if err == nil && env.Real().Sleep(ctx, p.duration*3/4-time.Since(begin)) == nil {
			err = k.Compact()
		}
		if err != nil {
			end(err)
		}
	})

	writes, events := k.Rates()
	for time.Since(begin) < p.duration && env.Real().Sleep(ctx, time.Second) == nil {
		slowWrites, slowEvents := k.Slow()
		share := max(float64(slowWrites)/writes, float64(slowEvents)/events) / p.duration.Seconds()
		if p.search && share > 0.011 { // a little more than the p99 allows, because the numbers are random
			return errTooSlow
		}
	}
	return context.Cause(ctx)
}

func (c *sizeCluster) checkBackupAge(ctx context.Context) error {
	var newest float64
	for _, m := range c.production.Members {
		at, _ := m.Metric(ctx, "flotilla_scheduler_last_backup_seconds") // only the leader has it
		newest = max(newest, at)
	}
	if age := time.Since(time.Unix(int64(newest), 0)); age > maxBackupAge {
		return fmt.Errorf("%w: the backup is %v old", kubeload.ErrBacklog, age.Round(time.Second))
	}
	return nil
}

// useDefaultCollectors keeps GOGC from the servers. Builds often set it, which would change the memory
// and the CPU of every server.
func useDefaultCollectors() error { return errors.Join(os.Unsetenv("GOGC"), os.Unsetenv("GOMEMLIMIT")) }
