package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/tests/process"
)

// A savedCopy is a backup or a snapshot, with what it must contain.
type savedCopy struct {
	path     string
	contents *contents
}

// runCopies saves the copies, replaces a host, and then loads each copy into a new cluster. The
// source is deleted before that, so the disk never holds two of our clusters.
func (r *sizeRun) runCopies(ctx context.Context) (err error) {
	backup := &savedCopy{path: filepath.Join(r.dir, "backup")}
	snapshot := &savedCopy{path: filepath.Join(r.dir, "snapshot.db")}
	defer func() { err = errors.Join(err, os.RemoveAll(backup.path), os.RemoveAll(snapshot.path)) }()

	// The chain takes as much space as a backup, and the disk may not have room for both.
	if err := errors.Join(r.ours().supervisor.remove(backupJobName), os.RemoveAll(r.ours().chainDir())); err != nil {
		return err
	}

	// A snapshot of etcd is what users import. Without etcd, our gateway saves the same format.
	if r.wants("import") {
		source := r.ours()
		if last := r.clusters[len(r.clusters)-1]; last.production == nil {
			source = last
		}
		r.note("the snapshot comes from %s", source.name)
		r.once(source, "snapshot", func() (values, error) { return source.saveSnapshot(ctx, snapshot) })
	}
	if err := r.stopFrom(1); err != nil {
		return err
	}

	// Only a restore can check the keys of a backup, so either task includes the other.
	source := r.ours()
	if r.wants("backup", "restore") {
		r.once(source, "backup", func() (values, error) { return r.backUp(ctx, source, backup) })
	}
	if r.wants("replace") {
		r.once(source, "replace", func() (values, error) { return source.replaceHost(ctx, r.nodes) })
	}

	if backup.contents != nil {
		err := r.inNewCluster(ctx, "restore", func(c *sizeCluster) (values, error) { return r.restore(ctx, c, backup, source) })
		if err != nil {
			return err
		}
	}
	if snapshot.contents != nil {
		return r.inNewCluster(ctx, "import", func(c *sizeCluster) (values, error) { return r.importSnapshot(ctx, c, snapshot) })
	}
	return nil
}

// once measures a task on one cluster. The state goes on after a failure.
func (r *sizeRun) once(c *sizeCluster, task string, run func() (values, error)) {
	result, err := run()
	if err != nil {
		r.fail(c, task, err)
		return
	}

	runs := make([][]values, slices.Index(r.clusters, c)+1)
	runs[len(runs)-1] = []values{result}
	r.failures = errors.Join(r.failures, r.report.add(r.state, task, runs))
}

// inNewCluster deletes the present cluster, and measures a task on an empty one.
func (r *sizeRun) inNewCluster(ctx context.Context, task string, run func(*sizeCluster) (values, error)) error {
	if err := r.stopFrom(0); err != nil {
		return err
	}
	c, err := startProductionAtSize(ctx, "Flotilla", process.ProductionOptions{Binary: r.binary, Dir: filepath.Join(r.dir, task)})
	if err != nil {
		return err
	}

	r.clusters = append(r.clusters, c)
	r.once(c, task, func() (values, error) { return run(c) })
	return nil
}

// timeCommand runs a command of the binary that copies the whole dataset.
func (r *sizeRun) timeCommand(ctx context.Context, c *sizeCluster, task string, args ...string) (values, error) {
	args = append(args, "--client-dir", c.production.Path("admin"), "--state-dir", c.stateDir())
	command := c.command(commandRole+"-"+task, args...)

	var used cost
	err := r.profiled(ctx, c, task, func() (err error) {
		used, err = c.meter(func() error { return c.runToEnd(ctx, command) })
		return err
	})

	return slices.Concat(
		values{{"MiB a second", float64(r.data.bytes()) / mebibyte / used.seconds}},
		used.perCall(1),
		values{{"peak memory of the command, MiB", used.peaks[commandRole] / mebibyte}},
	), err
}

func (c *sizeCluster) runToEnd(ctx context.Context, command process.Command) error {
	p, err := c.supervisor.start(command)
	if err != nil {
		return err
	}
	select {
	case <-p.Ended():
	case <-ctx.Done():
	}

	if err := c.supervisor.remove(p.Name); err != nil {
		return err
	}
	if code := p.ExitCode(); code != 0 {
		return fmt.Errorf("%s has ended with code %d: %s", p.Name, code, p.Tail(10))
	}
	return nil
}

func (r *sizeRun) backUp(ctx context.Context, c *sizeCluster, to *savedCopy) (values, error) {
	result, err := r.timeCommand(ctx, c, "backup", "backup", "create", to.path, "--rate-limit", "0")
	if err != nil {
		return nil, err
	}

	to.contents = c.contents.clone()
	return append(result, namedValue{"size, MiB", float64(allocated(to.path)) / mebibyte}), nil
}

// restore follows the manual's steps for a lost cluster.
func (r *sizeRun) restore(ctx context.Context, c *sizeCluster, from *savedCopy, source *sizeCluster) (values, error) {
	result, err := r.timeCommand(ctx, c, "restore", "restore", from.path, "--apply-settings")
	if err != nil {
		return nil, err
	}
	if _, err := c.production.Run(ctx, "app", "folders"); err != nil {
		return nil, err
	}

	// The keyspace has kept its port.
	c.certificate = c.production.Certificate(sizeApp)
	for _, host := range c.production.Hosts {
		c.endpoints = append(c.endpoints, source.endpointAt(host))
	}
	return result, c.checkCopy(ctx, from)
}

// endpointAt returns the URL of the application's port on any host.
func (c *sizeCluster) endpointAt(host string) string {
	return strings.Replace(c.endpoints[0], c.production.Hosts[0], host, 1)
}

func (c *sizeCluster) checkCopy(ctx context.Context, of *savedCopy) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	c.contents = of.contents
	return c.checkAll(ctx)
}

// saveSnapshot does what `etcdctl snapshot save` does.
func (c *sizeCluster) saveSnapshot(ctx context.Context, to *savedCopy) (values, error) {
	file, err := os.Create(to.path)
	if err != nil {
		return nil, err
	}

	var size int64
	used, err := c.meter(func() error {
		stream, err := c.client.(etcdSizeClient).Snapshot(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = stream.Close() }() // it is only read

		size, err = io.Copy(file, stream)
		return err
	})
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	to.contents = c.contents.clone()

	result := append(used.perCall(1), namedValue{"size, MiB", float64(size) / mebibyte})
	if c.production != nil {
		result = append(result, namedValue{"peak memory of a server, MiB", used.peaks["server"] / mebibyte})
	}
	return result, nil
}

func (r *sizeRun) importSnapshot(ctx context.Context, c *sizeCluster, from *savedCopy) (values, error) {
	if err := c.addApp(ctx, false); err != nil {
		return nil, err
	}

	result, err := r.timeCommand(ctx, c, "import",
		"kv", "import", "--from-etcd-snapshot", from.path, "--keep-revisions", "--clients-stopped", "--keyspace", sizeApp)
	if err != nil {
		return nil, err
	}
	return result, c.checkCopy(ctx, from)
}
