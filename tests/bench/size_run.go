package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

// A sizeRun measures one state.
type sizeRun struct {
	sizePlan
	state  sizeState
	report *sizeReport

	data    dataset
	cgroups *cgroups // nil unless the state is limited

	// clusters has ours, and then the other one if that runs.
	clusters []*sizeCluster
	stopped  []*sizeCluster

	failures error // of the tasks after which the run has gone on
}

func (r *sizeRun) run(ctx context.Context) (err error) {
	r.data = r.state.data(r.scale)
	if r.state.pods && !r.wants("apiserver") {
		return nil
	}
	if r.state.limited {
		if r.cgroups, err = openCgroups(); err != nil {
			r.note("this state has not run, because this process cannot create cgroups: %v", err)
			return nil
		}
		defer func() { err = errors.Join(err, r.cgroups.close()) }()
	}

	// `flotilla init` needs a new directory, also if -dir was used before.
	if r.dir, err = os.MkdirTemp(r.dir, r.state.name+"-"); err != nil {
		return err
	}

	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { r.watchFreeSpace(ctx, cancel) })
	defer watching.Wait()
	defer cancel(nil)

	err = r.measureState(ctx)
	return errors.Join(r.failures, err, context.Cause(ctx), r.stopClusters())
}

func (r *sizeRun) measureState(ctx context.Context) error {
	if err := r.startClusters(ctx); err != nil {
		return err
	}
	if r.state.pods {
		return r.timeAPIServer(ctx)
	}

	if err := r.runTasks(ctx); err != nil {
		return err
	}
	if r.state.copies {
		return r.runCopies(ctx)
	}
	return nil
}

// watchFreeSpace ends the state before it fills the disk.
func (r *sizeRun) watchFreeSpace(ctx context.Context, end context.CancelCauseFunc) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
			if err := (filling{dir: r.dir}).checkReserve(); err != nil {
				end(err)
			}
		}
	}
}

func (r *sizeRun) ours() *sizeCluster { return r.clusters[0] }

func (r *sizeRun) startClusters(ctx context.Context) error {
	if err := r.startFlotilla(ctx, "Flotilla", r.binary); err != nil {
		return err
	}

	switch {
	case r.state.alone:
	case r.against != "":
		if err := r.checkSpace(2 * r.spaceOfFlotilla(r.state)); err != nil {
			return err
		}
		return r.startFlotilla(ctx, otherBinary, r.against)
	case r.withEtcd:
		if err := r.startEtcd(ctx); err != nil {
			return r.goOnWithoutEtcd("start", err)
		}
	}
	return nil
}

func (r *sizeRun) startFlotilla(ctx context.Context, name, binary string) (err error) {
	o := process.ProductionOptions{Binary: binary, Dir: filepath.Join(r.dir, name)}
	if o.Cgroups, err = r.limitHosts(name); err != nil {
		return err
	}
	c, err := startProductionAtSize(ctx, name, o)
	if err != nil {
		return err
	}
	r.clusters = append(r.clusters, c)

	if err := c.addApp(ctx, r.state.native); err != nil {
		return err
	}
	if err := c.startBackupJob(); err != nil {
		return err
	}
	return c.connect(ctx)
}

func (r *sizeRun) startEtcd(ctx context.Context) error {
	need := r.spaceOfFlotilla(r.state) + etcdSpace*float64(r.data.bytes()) + logSpace
	if err := r.checkSpace(need); err != nil {
		return err
	}
	limits, err := r.limitHosts("etcd")
	if err != nil {
		return err
	}

	c, err := startEtcdAtSize(ctx, filepath.Join(r.dir, "etcd"), limits)
	if err != nil {
		return err
	}
	r.clusters = append(r.clusters, c)
	return c.connect(ctx)
}

func (r *sizeRun) limitHosts(name string) (dirs [3]string, _ error) {
	if r.cgroups == nil {
		return dirs, nil
	}
	return r.cgroups.limitHosts(name, int64(r.memory))
}

// goOnWithoutEtcd reports why etcd cannot run in this state, and stops it.
func (r *sizeRun) goOnWithoutEtcd(task string, cause error) error {
	r.note("etcd cannot run in this state: %s: %v", task, cause)
	return r.stopFrom(1)
}

// stopFrom stops the clusters from an index on, and deletes their data.
func (r *sizeRun) stopFrom(index int) (err error) {
	for _, c := range r.clusters[index:] {
		err = errors.Join(err, c.close())
	}
	r.stopped = slices.Concat(r.clusters[index:], r.stopped)
	r.clusters = r.clusters[:index]
	return err
}

// stopClusters also reports the processes that have ended by themselves. A kill in a cgroup is a
// result, and any other end of one of our servers is a failure.
func (r *sizeRun) stopClusters() error {
	err := r.stopFrom(0)

	var killed [][]values
	for _, c := range r.stopped {
		deaths, total := c.supervisor.readDeaths(), 0
		for _, cause := range slices.Sorted(maps.Keys(deaths)) {
			r.note("%s: %s (%d×)", c.name, cause, deaths[cause])
			total += deaths[cause]
		}

		killed = append(killed, []values{{{killedValue, float64(total)}}})
		if total > 0 && c.production != nil && !r.state.limited {
			err = errors.Join(err, fmt.Errorf("servers of %s have ended by themselves", c.name))
		}
	}

	if r.state.limited {
		err = errors.Join(err, r.report.add(r.state, wholeRun, killed))
	}
	return err
}

// inTurns measures a task on each cluster in turn, and reports its figures. A cluster on which the
// task fails has no figures, and its failure ends the state only if the cluster no longer serves.
func (r *sizeRun) inTurns(ctx context.Context, task string, pairs int, run func(*sizeCluster) (values, error)) error {
	runs, failures := r.alternate(ctx, pairs, run)
	if err := r.report.add(r.state, task, runs); err != nil {
		return err
	}

	for i, failure := range failures {
		if failure == nil {
			continue
		}
		if ctx.Err() != nil {
			return failure
		}

		c := r.clusters[i]
		r.fail(c, task, failure)
		if err := c.connect(ctx); err != nil {
			return r.lose(c, task, err)
		}
	}
	return nil
}

// alternate differs from measure.Alternate in that one cluster goes on when the other has failed.
func (r *sizeRun) alternate(ctx context.Context, pairs int, run func(*sizeCluster) (values, error)) ([][]values, []error) {
	runs, failures := make([][]values, len(r.clusters)), make([]error, len(r.clusters))
	for range pairs {
		for i, c := range r.clusters {
			if failures[i] != nil {
				continue
			}

			result, err := run(c)
			runs[i] = append(runs[i], result)
			if failures[i] = errors.Join(err, ctx.Err()); failures[i] != nil {
				runs[i] = nil
			}
		}
	}
	return runs, failures
}

// fail reports a task that has failed. Only a failure of Flotilla decides the exit code.
func (r *sizeRun) fail(c *sizeCluster, task string, cause error) {
	r.note("%s fails on %s: %v", task, c.name, cause)
	if c.production != nil {
		r.failures = errors.Join(r.failures, fmt.Errorf("%s: %s: %w", c.name, task, cause))
	}
}

// lose handles a cluster that is of no further use, and returns an error unless that is etcd.
func (r *sizeRun) lose(c *sizeCluster, task string, cause error) error {
	if c.production == nil {
		return r.goOnWithoutEtcd(task, cause)
	}
	r.note("%s cannot go on after the task %s: %v", c.name, task, cause)
	return fmt.Errorf("%s: %s: %w", c.name, task, cause)
}

func (r *sizeRun) note(format string, args ...any) {
	r.report.note(r.state, fmt.Sprintf(format, args...))
}

// profiled runs some work. With -profiles it saves the profiles of our cluster from its start.
func (r *sizeRun) profiled(ctx context.Context, c *sizeCluster, task string, work func() error) error {
	if r.profiles == "" || c != r.ours() {
		return work()
	}
	return profileDuring(ctx, c, filepath.Join(r.profiles, r.state.name+"-"+task), r.duration, work)
}
