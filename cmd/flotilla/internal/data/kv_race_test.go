package data

import (
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/testcluster"
)

func TestConcurrentIncrementsAndSwapsAreExact(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1))

	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			code, _, stderr := execute(cluster, "kv", "incr", "tries")
			assert.Zero(t, code, stderr)
			if code, _, _ := execute(cluster, "kv", "cas", "--absent", "claim", "mine"); code == 0 {
				execute(cluster, "kv", "incr", "owners")
			}
		})
	}
	all.Wait()
	requireOutput(t, cluster, "claim\tmine\nowners\t1\ntries\t8\n", "kv", "scan")
}

func TestSwapsUndoNoRawWrite(t *testing.T) {
	cluster := testcluster.Start(t, testcluster.Stores(1), testcluster.Raw())
	w, kv, key := newWorkplace(t, cluster), cluster.Client(), []byte("k")
	w.write("new.csv", "key,value\nk,new\n")

	for _, line := range slices.Repeat([]string{"put k new", "rm k", "rm --prefix k --yes", "import new.csv"}, 5) {
		old := []byte("old")
		require.NoError(t, kv.Put(t.Context(), key, old))

		var swappers sync.WaitGroup
		written, stop := context.WithCancel(t.Context())
		for range 2 {
			swappers.Go(func() {
				for written.Err() == nil {
					_, _ = kv.CompareAndSwap(t.Context(), key, old, old, 0) // only the final value matters
				}
			})
		}
		w.run(0, line)
		stop()
		swappers.Wait()
		require.NotEqual(t, "old", w.keys()["k"], line)
	}
}
