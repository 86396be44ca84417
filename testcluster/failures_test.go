package testcluster_test

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/testcluster"
)

// recorder is a test whose failures and log are only recorded.
type recorder struct {
	testing.TB
	dir string

	mu       sync.Mutex
	failures []string
	logged   string
}

func (r *recorder) TempDir() string {
	r.dir = r.TB.TempDir()
	return r.dir
}

func (r *recorder) Errorf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures, fmt.Sprintf(format, args...))
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	runtime.Goexit()
}

func (r *recorder) Logf(format string, args ...any) { r.logged += fmt.Sprintf(format, args...) }

func (r *recorder) Failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.failures) > 0
}

// requireFatal requires that call ends the test with a message.
func (r *recorder) requireFatal(message string, call func()) {
	r.Helper()
	r.failures = nil
	returned := false
	var test sync.WaitGroup
	test.Go(func() {
		call()
		returned = true
	})
	test.Wait()
	require.False(r.TB, returned, message)
	require.Len(r.TB, r.failures, 1)
	require.Contains(r.TB, r.failures[0], message)
}

func TestMisuseEndsTheTest(t *testing.T) {
	t.Parallel()
	r := &recorder{TB: t}
	r.requireFatal("Start: a cluster has 1 to 20 stores, not 0", func() { testcluster.Start(r, testcluster.Stores(0)) })
	r.requireFatal("not 21", func() { testcluster.Start(r, testcluster.Stores(21)) })
	r.requireFatal(`Start: engine "rocksdb" is not badger or pebble`, func() { testcluster.Start(r, testcluster.OnDisk("rocksdb")) })

	c := testcluster.Start(r, testcluster.Stores(1))
	c.SplitRaw(key)
	for message, call := range map[string]func(){
		"Kill(store 2): there is no store 2: the stores have the numbers 1 to 1": func() { c.Kill(2) },
		"Restart(store -1): there is no":                                         func() { c.Restart(-1) },
		"Restart(store 1): it is running":                                        func() { c.Restart(1) },
		"Restart(scheduler): it is running":                                      func() { c.Restart(testcluster.Scheduler) },
		"there is no store 7":                                                    func() { c.Partition(1, 7) },
		"Partition([]): this cuts nothing":                                       func() { c.Partition() },
		"Partition([store 1 scheduler]): this cuts nothing":                      func() { c.Partition(1, testcluster.Scheduler) },
		"Advance(-1s): the clock moves only forward":                             func() { c.Advance(-time.Second) },
		"at most 100 years":                                                      func() { c.Advance(math.MaxInt64) },
		"SplitTxn: the cluster is raw":                                           func() { c.SplitTxn(key) },
		"SplitRaw: a key is empty":                                               func() { c.SplitRaw(nil) },
		"SplitRaw: a key is too long":                                            func() { c.SplitRaw(make([]byte, 1<<20)) },
	} {
		r.requireFatal(message, call)
	}
	c.Partition(testcluster.Scheduler)
	r.requireFatal("SplitRaw: a split needs the scheduler", func() { c.SplitRaw([]byte("z")) })
	c.Kill(testcluster.Scheduler)
	r.requireFatal("SplitRaw: a split needs the scheduler", func() { c.SplitRaw([]byte("z")) })
	c.Kill(1)
	r.requireFatal("Kill(store 1): it is killed already", func() { c.Kill(1) })
	c.SetPatience(10 * time.Millisecond)
	r.requireFatal("Leader: timed out: the region has no leader", func() { c.Leader(key) })
	c.Close()
	r.requireFatal("Heal: the cluster is closed", c.Heal)
}

func TestAStorageErrorFailsTheTestAndPrintsTheLog(t *testing.T) {
	t.Parallel()
	r := &recorder{TB: t}
	c := testcluster.Start(r, testcluster.Stores(1))
	dir := filepath.Join(r.dir, "store-1")
	require.NoError(t, os.Rename(dir, dir+"-gone"))
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() { _ = c.Client().Put(ctx, key, nil) }) // the store records the kind of the first write
	wait.Until(t, "the test has failed", r.Failed)
	cancel()
	writer.Wait()
	c.Close()
	require.Contains(t, r.failures[0], "a member of the cluster failed: data directory "+dir)
	require.Contains(t, r.logged, "store failed")
}

func TestLog(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, fail bool, options ...testcluster.Option) (printed string) {
		r := &recorder{TB: t}
		c := testcluster.Start(r, append(options, testcluster.Stores(1))...)
		for i := range time.Duration(1000) {
			c.Advance(i)
		}
		require.False(t, r.Failed())
		if fail {
			r.Errorf("the test fails")
		}
		c.Close()
		return r.logged
	}
	require.Empty(t, run(t, false))

	printed := run(t, true)
	require.Contains(t, printed, "Advance(999ns)")
	require.Equal(t, 300, strings.Count(printed, "\n"))

	var all bytes.Buffer
	require.Empty(t, run(t, true, testcluster.Logs(&all)))
	require.Contains(t, all.String(), "store started")
}

// openFiles returns the number of this process's file descriptors, or 0 if the system does not list them.
func openFiles() int {
	entries, _ := os.ReadDir("/dev/fd")
	return len(entries)
}

// It is not parallel, because it counts for the whole process.
func TestNothingIsLeft(t *testing.T) {
	testcluster.Start(t, testcluster.Stores(1)).Close() // the runtime opens its poller once
	goroutines, files := goleak.IgnoreCurrent(), openFiles()
	for name, options := range map[string][]testcluster.Option{
		"memory": nil,
		"badger": {testcluster.OnDisk(testcluster.Badger)},
		"pebble": {testcluster.OnDisk(testcluster.Pebble)},
	} {
		var r recorder
		t.Run(name, func(t *testing.T) {
			r.TB = t
			c := testcluster.Start(&r, options...)
			c.SplitTxn(key)
			txn.put(t, c, key, "v")
			c.Kill(testcluster.Scheduler)
			c.Restart(testcluster.Scheduler)
			c.Kill(3)
			c.Restart(3)
			c.Kill(2)
			c.Partition(1)
		})
		require.Empty(t, r.failures, name)
		require.NoDirExists(t, r.dir, name)
		require.NoError(t, goleak.Find(goroutines), name)
		require.LessOrEqual(t, openFiles(), files, name)
	}
}
