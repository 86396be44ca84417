package collection_test

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	duration   = flag.Duration("duration", 0, "of the updates in TestDiskUnderSteadyUpdates; 0 skips it")
	keyCount   = flag.Int("keys", 100_000, "that are updated in turn")
	valueBytes = flag.Int("value", 1024, "bytes of a value")
	rate       = flag.Int("rate", 1500, "updated keys per second, for each engine")
	life       = flag.Duration("life", 30*time.Second, "of old versions")
	stores     = flag.Int("stores", 3, "each holds all keys")
)

const (
	transactionKeys = 100
	stride          = 7919 // between successive keys; a prime
	sampleEvery     = 5 * time.Second
)

// The first round ends when every key has been replaced once, and that garbage has outlived its
// life and one interval of collection. No store's directory may grow to twice its size at that time.
func TestDiskUnderSteadyUpdates(t *testing.T) {
	if *duration == 0 {
		t.Skip("`make campaign NAME=gc-disk` runs this")
	}
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			steadyUpdates(t, engine)
		})
	}
}

var engines = []string{"badger", "pebble"}

// start runs a cluster of processes in dir.
func start(t *testing.T, dir, engine string, variables ...string) (*process.Cluster, *client.Client) {
	require.NotEmpty(t, os.Getenv(process.BinaryVariable), "%s must name the binary", process.BinaryVariable)
	binary, err := process.Binary()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: dir, Stores: *stores, Engine: engine, Still: true, Env: variables})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Kill() }) // those that still run
	db, err := client.Dial(ctx, []string{c.Scheduler.Address}, nil, client.Options{})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	return c, db
}

func steadyUpdates(t *testing.T, engine string) {
	dir := t.TempDir()
	c, db := start(t, dir, engine, fmt.Sprint("FLOTILLA_GC_LIFE_TIME=", *life), fmt.Sprint("FLOTILLA_GC_RUN_INTERVAL=", *life/3))
	w := newWriter(db, *valueBytes, transactionKeys)
	for w.written < *keyCount {
		require.NoError(t, w.next(t.Context()))
	}
	t.Logf("%s with each key written once: %v", engine, largestStore(dir))
	loading, err := c.CPU()
	require.NoError(t, err)
	firstRound := time.Duration(*keyCount)*time.Second/time.Duration(*rate) + *life + *life/3
	require.Greater(t, *duration, firstRound, "the run must outlast the first round")
	pacer, began := env.NewPacer(env.Real(), int64(*rate)), time.Now()
	var first, most usage
	for sampled := time.Duration(0); sampled < *duration; {
		require.NoError(t, pacer.Wait(t.Context(), transactionKeys))
		require.NoError(t, w.next(t.Context()))
		if time.Since(began) < sampled+sampleEvery {
			continue
		}
		sampled += sampleEvery
		now := largestStore(dir)
		if sampled%(30*time.Second) == 0 {
			t.Logf("%s %v: %v", engine, sampled, now)
		}
		if sampled >= firstRound && first == (usage{}) {
			first = now
		}
		if sampled >= firstRound && now.total() > most.total() {
			most = now
		}
	}
	took := time.Since(began)
	cpu, err := c.CPU()
	require.NoError(t, err)
	t.Logf("%s: %d updates, %.0f a second, %.2f cores; after the first round (%v) %v; largest %v; ratio %.2f", engine, w.written-*keyCount,
		float64(w.written-*keyCount)/took.Seconds(), (cpu-loading).Seconds()/took.Seconds(), firstRound, first, most, float64(most.total())/float64(first.total()))
	assert.LessOrEqual(t, most.total(), 2*first.total())
	assert.Greater(t, float64(w.written-*keyCount), 0.5*float64(*rate)*took.Seconds(), "the machine is too slow for this rate")
}

// writer updates the keys in turn. A transaction's keys are spread over the whole range.
type writer struct {
	db      *client.Client
	random  *rand.ChaCha8
	size    int // of a value
	keys    int // of a transaction
	written int
}

func newWriter(db *client.Client, size, keys int) *writer {
	return &writer{db: db, random: rand.NewChaCha8([32]byte{}), size: size, keys: keys}
}

func (w *writer) next(ctx context.Context) error {
	err := w.db.Update(ctx, func(tx *client.Tx) error {
		for i := range w.keys {
			value := make([]byte, w.size)
			_, _ = w.random.Read(value) // never fails
			if err := tx.Put(key((w.written+i)*stride%*keyCount), value); err != nil {
				return err
			}
		}
		return nil
	})
	w.written += w.keys
	return err
}

// usage is the allocated bytes of a store's directory.
type usage struct{ log, engine int64 }

func (u usage) total() int64 { return u.log + u.engine }

func (u usage) String() string {
	return fmt.Sprintf("%d MiB (engine %d, Raft log %d)", u.total()>>20, u.engine>>20, u.log>>20)
}

func largestStore(dir string) (largest usage) {
	for i := range *stores {
		var u usage
		store := os.DirFS(filepath.Join(dir, fmt.Sprint("store-", i+1)))
		_ = fs.WalkDir(store, ".", func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				return nil // removed meanwhile
			}
			part := &u.engine
			if strings.HasPrefix(path, "log/") {
				part = &u.log
			}
			if info, err := d.Info(); err == nil {
				*part += info.Sys().(*syscall.Stat_t).Blocks * 512
			}
			return nil
		})
		if u.total() > largest.total() {
			largest = u
		}
	}
	return largest
}
