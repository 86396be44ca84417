package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/process"
	"github.com/flotillakv/flotilla/tests/upgrade"
)

// A writer of the transactional load keeps its last few messages, and deletes the others.
const (
	writers      = 3
	keptMessages = 20
)

func messageKey(writer int, n int64) []byte { return fmt.Appendf(nil, "queue/%d/%08d", writer, n) }

// A transactional cluster of the second release is upgraded while it deletes and collects. Its
// stores compact, and then all processes go back.
func TestRollingUpgradeFromTheSecondReleaseAndBack(t *testing.T) {
	t.Parallel()
	second, err := upgrade.Build(t.TempDir(), upgrade.Second)
	require.NoError(t, err)
	for _, engine := range []string{"badger", "pebble"} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			c, s, dir := startWith(t, process.ClusterOptions{Binary: second, Stores: 3, Engine: engine})
			kv := dial(t, c)
			written, stop := startQueues(t, kv)
			serve := func() {
				before := written[0].Load()
				require.Eventually(t, func() bool { return t.Failed() || written[0].Load() > before+50 }, time.Minute, poll)
			}
			serve()
			require.NoError(t, c.Split(within(t, time.Minute), mvcc.EncodeKey([]byte("queue/1")), mvcc.EncodeKey([]byte("queue/2"))))
			c.Scheduler.Args = append(c.Scheduler.Args, "--set=gc.life-time=10s", "--set=gc.run-interval=1s")
			for _, role := range c.Roles() {
				replace(t, c, role, current(t))
				serve()
			}
			awaitDeletions(t, c)
			stores, err := s.GetAllStores(within(t, time.Minute))
			require.NoError(t, err)
			var compactions sync.WaitGroup // together, because each may wait a minute for pebble's value files
			for _, store := range stores {
				compact := exec.CommandContext(within(t, 2*time.Minute), current(t), "store", "compact", fmt.Sprint(store.Id), "--scheduler", c.Scheduler.Address)
				compactions.Go(func() {
					out, err := compact.CombinedOutput()
					assert.NoError(t, err, "%s", out)
				})
			}
			compactions.Wait()
			for _, role := range c.Roles() {
				replace(t, c, role, second)
				serve()
			}
			endCollection(t, c)
			stop()
			requireQueues(t, kv, written)

			require.NoError(t, c.WaitCaughtUp(within(t, time.Minute)))
			require.NoError(t, c.Stop(30*time.Second))
			var replicas []cluster.Replica
			for _, store := range c.Stores {
				held, err := cluster.ReadReplicas(dir, engine, store.Name)
				require.NoError(t, err)
				replicas = append(replicas, held...)
			}
			_, err = cluster.CompareReplicas(replicas)
			require.NoError(t, err)
		})
	}
}

// awaitDeletions waits until a store has collected some rows.
func awaitDeletions(t *testing.T, c *process.Cluster) {
	deleted := regexp.MustCompile(`garbage collection pass finished.*deleted"?[=:][1-9]`)
	require.Eventually(t, func() bool {
		return slices.ContainsFunc(c.Stores, func(store *process.Role) bool { return deleted.Match(store.Tail(1 << 20)) })
	}, time.Minute, poll, "no store has collected a row")
}

// endCollection restarts the stores so that they collect nothing. Otherwise they would go on
// deleting while they are stopped one by one, and their replicas could not be compared.
func endCollection(t *testing.T, c *process.Cluster) {
	for _, store := range c.Stores {
		require.NoError(t, store.Stop(30*time.Second))
		store.Args = append(slices.Clone(store.Args), "--set=gc.poll-interval=1h")
		require.NoError(t, store.Restart())
		require.NoError(t, store.WaitReady(within(t, time.Minute)))
	}
}

// startQueues starts the writers. It returns how many messages each has committed, and what ends them.
func startQueues(t *testing.T, kv *client.Client) (written []atomic.Int64, stop func()) {
	written = make([]atomic.Int64, writers)
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	for w := range written {
		all.Go(func() {
			for ctx.Err() == nil {
				n := written[w].Load()
				err := kv.Update(context.WithoutCancel(ctx), func(tx *client.Tx) error {
					if err := tx.Put(messageKey(w, n), []byte(strings.Repeat("m", 100<<(n%5)))); err != nil || n < keptMessages {
						return err
					}
					return tx.Delete(messageKey(w, n-keptMessages))
				})
				if errors.Is(err, client.ErrTooOld) {
					continue // a restarted scheduler begins further ahead than versions live here
				} else if err != nil {
					t.Errorf("writer %d: %v", w, err)
					return
				}
				written[w].Store(n + 1)
			}
		})
	}
	stop = sync.OnceFunc(func() { cancel(); all.Wait() })
	t.Cleanup(stop)
	return written, stop
}

// requireQueues requires that exactly the kept messages exist.
func requireQueues(t *testing.T, kv *client.Client, written []atomic.Int64) {
	var want, got []string
	for w := range written {
		for n := written[w].Load() - keptMessages; n < written[w].Load(); n++ {
			want = append(want, string(messageKey(w, n)))
		}
	}
	ctx := within(t, time.Minute)
	require.NoError(t, kv.View(ctx, func(tx *client.Tx) error {
		for pair, err := range tx.Range(ctx, client.Scan{}) {
			if err != nil {
				return err
			}
			got = append(got, string(pair.Key))
		}
		return nil
	}))
	require.Equal(t, want, got)
}
