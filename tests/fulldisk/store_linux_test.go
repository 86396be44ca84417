package fulldisk_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// A store whose disk somebody else has filled to the last byte goes on reading. It starts
// again or says how it can, and has everything when there is room.
func TestStoreOnAFullDisk(t *testing.T) {
	for _, kind := range []string{"badger", "pebble"} {
		t.Run(kind, func(t *testing.T) {
			if !apart(t) {
				return
			}
			binary, err := process.Binary()
			require.NoError(t, err)
			dir := t.TempDir()
			disk := filepath.Join(dir, "store-1") // where the cluster keeps the store's data
			mount(t, disk, 128)
			ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
			defer cancel()
			c, err := process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: dir, Stores: 1, Engine: kind,
				Env: []string{"FLOTILLA_STORAGE_RESERVE_SPACE=40MiB"}})
			require.NoError(t, err)
			defer func() { _ = c.Kill() }()
			kv, err := client.Dial(ctx, []string{c.Scheduler.Address}, nil, client.Options{RawOnly: true})
			require.NoError(t, err)
			defer kv.Close()
			key := func(i int) []byte { return fmt.Appendf(nil, "key %02d", i) }
			for i := range 40 {
				require.NoError(t, kv.Put(ctx, key(i), key(i)))
			}

			fill(t, disk)
			for i := range 5 { // until the store has seen it, it takes them
				try, done := context.WithTimeout(ctx, time.Second)
				_ = kv.Delete(try, key(i))
				done()
			}
			store := c.Stores[0]
			requireThere(t, ctx, kv, key(20))
			require.NoError(t, store.Kill())
			store.Process, err = store.Again()
			require.NoError(t, err)
			if err := store.WaitReady(ctx); err == nil {
				requireThere(t, ctx, kv, key(20))
				require.NoError(t, os.Remove(fillerOf(disk)))
			} else {
				require.ErrorContains(t, err, "free space on that disk")
				require.Equal(t, 1, store.ExitCode())
				require.NoError(t, os.Remove(fillerOf(disk)))
				store.Process, err = store.Again()
				require.NoError(t, err)
				require.NoError(t, store.WaitReady(ctx))
			}
			wait.Until(t, "a put succeeds", func() bool { return kv.Put(ctx, key(0), nil) == nil })
			for i := 20; i < 40; i++ {
				requireThere(t, ctx, kv, key(i))
			}
			require.NoError(t, store.Stop(20*time.Second))
		})
	}
}

func requireThere(t *testing.T, ctx context.Context, kv *client.Client, key []byte) {
	t.Helper()
	value, found, err := kv.Get(ctx, key)
	require.NoError(t, err)
	require.True(t, found)
	require.Equal(t, key, value)
}
