package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/tests/process"
)

// measureSnapshot saves a keyspace as etcdctl does, and imports the file into another keyspace.
func (g *etcdGrowth) measureSnapshot(ctx context.Context) (err error) {
	a, err := g.start(ctx, "snapshot", 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.close()) }()

	keys := max(int(g.snapshot)/pairSize(g.valueSize), 1)
	if err := g.fill(ctx, a, keys, g.valueSize); err != nil {
		return err
	}

	path, begin := filepath.Join(g.dir, "snapshot.db"), time.Now()
	size, err := saveSnapshot(ctx, a.at(0), path)
	if err != nil {
		return err
	}
	took := time.Since(begin)

	peak, err := process.PeakMemory(a.gateway().PID())
	if err != nil {
		return err
	}
	fmt.Printf("a snapshot of %d keys has %d MiB, and took %v; the gateway's peak memory is %d MiB, under %d: %s\n",
		keys, size>>20, short(took), peak>>20, gatewayMemoryGoal>>20, verdict(peak < gatewayMemoryGoal))

	return g.importSnapshot(ctx, a, path)
}

func saveSnapshot(ctx context.Context, c *clientv3.Client, path string) (size int64, _ error) {
	stream, err := c.Snapshot(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { _ = stream.Close() }() // it is only read

	file, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	size, err = io.Copy(file, stream)
	return size, errors.Join(err, file.Close())
}

func (g *etcdGrowth) importSnapshot(ctx context.Context, a *etcdAPI, path string) error {
	begin := time.Now()
	args := []string{"kv", "import", "--from-etcd-snapshot", path, "--keep-revisions", "--keyspace", "imported"}
	p, err := process.Start(process.Command{Name: "import", Dir: g.dir, Path: g.binary, Args: append(args, a.cluster.Flags()...)})
	if err != nil {
		return err
	}

	// The peak can be read only while the process lives.
	var peak int64
	for running := true; running; {
		if now, err := process.PeakMemory(p.PID()); err == nil {
			peak = now
		}

		select {
		case <-p.Ended():
			running = false
		case <-ctx.Done():
			return errors.Join(ctx.Err(), p.Kill())
		case <-time.After(50 * time.Millisecond):
		}
	}

	if p.ExitCode() != 0 {
		return fmt.Errorf("the import has failed: %s", p.Tail(10))
	}
	fmt.Printf("its import took %v, with a peak memory of %d MiB\n", short(time.Since(begin)), peak>>20)
	return nil
}
