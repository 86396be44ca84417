package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

// quiet is a cluster in which nothing happens, and where its files are.
func quiet(t *testing.T, env ...string) (c *process.Cluster, dir string) {
	t.Helper()
	return quietOn(t, *kindOfEngine, env...)
}

func quietOn(t *testing.T, engine string, env ...string) (c *process.Cluster, dir string) {
	t.Helper()
	binary, err := process.Binary()
	check(t, err)
	dir = t.TempDir()
	c, err = process.StartCluster(within(t, time.Minute), process.ClusterOptions{Binary: binary, Dir: dir, Stores: 3, Engine: engine, Still: true, Env: env})
	check(t, err)
	t.Cleanup(func() { _ = c.Kill() }) // those that still run
	return c, dir
}

// A store whose files were emptied, and whose identity was kept, would vote and
// acknowledge as one that has forgotten everything.
func TestEmptiedStoreIsRefused(t *testing.T) {
	t.Parallel()
	c, dir := quiet(t)
	store := c.Stores[0]
	check(t, store.Stop(20*time.Second))
	for _, sub := range []string{"log", "data"} {
		path := filepath.Join(dir, "store-1", sub)
		check(t, os.RemoveAll(path))
		check(t, os.Mkdir(path, 0o700))
	}
	for range 2 { // also when the first refusal has left something in log
		check(t, store.Restart())
		select {
		case <-store.Ended():
		case <-time.After(20 * time.Second):
			t.Fatal("it starts")
		}
		if code, log := store.ExitCode(), string(store.Tail(5)); code == 0 || !strings.Contains(log, "has had regions") {
			t.Fatalf("exit code %d:\n%s", code, log)
		}
	}
}
