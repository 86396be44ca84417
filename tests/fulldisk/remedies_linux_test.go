package fulldisk_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	reserve      = 128 << 20
	shortfall    = 8 << 20  // of the free space, below the reserve
	heapBytes    = 24 << 20 // that each remedy deletes
	segmentBytes = 4 << 20

	patience = 2 * time.Minute
)

// Both remedies of the manual make a full store accept writes again, without a restart of the store.
func TestAFullStoreComesBack(t *testing.T) {
	for _, kind := range []string{"badger", "pebble"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			if !apart(t) {
				return
			}
			s := startSmallStore(t, kind)
			s.write("range", heapBytes/800, 800)
			for range 12 {
				s.write("versions", heapBytes/12/(16<<10), 16<<10)
			}

			wait.Passes(t, func(e *assert.CollectT) {
				s.leaveTooLittle() // again and again: once the disk has room, the log keeps what is left
				assert.LessOrEqual(e, allocated(filepath.Join(s.disk, "log")), int64(2*segmentBytes+1<<20), "the Raft log")
			})

			s.comesBackAfter("deleting a range", func() {
				conn, err := network.Dial(s.Stores[0].Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
				require.NoError(t, err)
				defer conn.Close()
				answer, err := tikvpb.NewTikvClient(conn).UnsafeDestroyRange(t.Context(), &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: []byte("r"), EndKey: []byte("s")})
				require.NoError(t, err)
				require.Empty(t, answer.Error)
			})
			s.comesBackAfter("shortening the life of old versions", func() {
				require.NoError(t, s.Scheduler.Stop(20*time.Second))
				s.Scheduler.Env = append(slices.Clone(s.Scheduler.Env), "FLOTILLA_GC_LIFE_TIME=1s")
				require.NoError(t, s.Scheduler.Restart())
			})

			wait.Passes(t, func(e *assert.CollectT) { // a transaction may last only a second now
				require.NoError(e, s.db.View(t.Context(), func(tx *client.Tx) error {
					rows := 0
					for row, err := range tx.Range(t.Context(), client.Scan{From: []byte("r")}) {
						require.NoError(e, err)
						require.Len(e, row.Value, 16<<10)
						rows++
					}
					require.Equal(e, heapBytes/12/(16<<10), rows)
					return nil
				}))
			})
			require.NoError(t, s.Stores[0].Stop(20*time.Second))
		})
	}
}

// smallStore is a cluster of one store, with small memtables and segments on a small disk.
type smallStore struct {
	*process.Cluster
	t    *testing.T
	disk string
	db   *client.Client
}

func startSmallStore(t *testing.T, kind string) *smallStore {
	binary, err := process.Binary()
	require.NoError(t, err)
	dir := t.TempDir()
	s := &smallStore{t: t, disk: filepath.Join(dir, "store-1")}
	mount(t, s.disk, 384)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	s.Cluster, err = process.StartCluster(ctx, process.ClusterOptions{
		Binary: binary, Dir: dir, Stores: 1, Engine: kind,
		RaftStore: "raft-entry-max-size = '1MiB'\nraft-log-gc-tick-interval = '200ms'\nraft-log-flush-interval = '3s'\n",
		Env: []string{
			fmt.Sprintf("FLOTILLA_STORAGE_RESERVE_SPACE=%dB", reserve), "FLOTILLA_STORAGE_MEMTABLE_SIZE=40MiB",
			fmt.Sprintf("FLOTILLA_RAFT_ENGINE_TARGET_FILE_SIZE=%dB", segmentBytes),
			"FLOTILLA_GC_RUN_INTERVAL=500ms", "FLOTILLA_GC_POLL_INTERVAL=500ms",
		},
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Kill() }) // those that still run
	s.db, err = client.Dial(ctx, []string{s.Scheduler.Address}, nil, client.Options{})
	require.NoError(t, err)
	t.Cleanup(s.db.Close)
	return s
}

func (s *smallStore) write(prefix string, rows, size int) {
	for from, step := 0, (256<<10)/size; from < rows; from += step {
		require.NoError(s.t, s.db.Update(s.t.Context(), func(tx *client.Tx) error {
			for i := from; i < min(from+step, rows); i++ {
				value := make([]byte, size)
				_, _ = rand.Read(value) // never fails
				if err := tx.Put(fmt.Appendf(nil, "%s%06d", prefix, i), value); err != nil {
					return err
				}
			}
			return nil
		}))
	}
}

// leaveTooLittle takes the disk's space down to the shortfall below the reserve.
func (s *smallStore) leaveTooLittle() {
	var disk syscall.Statfs_t
	require.NoError(s.t, syscall.Statfs(s.disk, &disk))
	excess := int64(disk.Bavail)*int64(disk.Bsize) - (reserve - shortfall)
	if excess <= 0 {
		return
	}
	f, err := os.CreateTemp(filepath.Dir(fillerOf(s.disk)), "filler")
	require.NoError(s.t, err)
	defer f.Close()
	require.NoError(s.t, syscall.Fallocate(int(f.Fd()), 0, 0, excess))
}

func (s *smallStore) put() error {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
	defer cancel()
	return s.db.Update(ctx, func(tx *client.Tx) error { return tx.Put([]byte("probe"), []byte("v")) })
}

// comesBackAfter fills the disk until the store rejects writes. After the remedy the engine must
// give back half of what was deleted, and a write must succeed.
func (s *smallStore) comesBackAfter(what string, remedy func()) {
	wait.Passes(s.t, func(e *assert.CollectT) {
		s.leaveTooLittle()
		assert.ErrorContains(e, s.put(), "disk is almost full")
	})
	data := filepath.Join(s.disk, "data")
	before := allocated(data)
	remedy()
	wait.Passes(s.t, func(e *assert.CollectT) {
		require.Less(e, allocated(data), before-heapBytes/2)
		assert.NoError(e, s.put())
	})
	s.t.Logf("%s: the engine took %d MiB, and now takes %d", what, before>>20, allocated(data)>>20)
}

// allocated returns the bytes that the files below dir take on the disk.
func allocated(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil // removed meanwhile
		}
		if info, err := d.Info(); err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return bytes
}
