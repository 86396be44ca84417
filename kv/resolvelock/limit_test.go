package resolvelock

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// The scheduler hangs, and every caller gives up at once.
func TestResolutionsAreSharedAndLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tasks sync.WaitGroup
		started := 0
		store, stop := context.WithCancel(t.Context())
		resolve := New(store, func(task func()) {
			started++
			tasks.Go(task)
		}, Options{Logger: slog.New(slog.DiscardHandler), Timestamp: func(ctx context.Context) (uint64, error) {
			<-ctx.Done()
			return 0, ctx.Err()
		}})
		ask := func(start, now uint64) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			require.False(t, resolve(ctx, &kvrpcpb.LockInfo{Key: []byte("k"), LockVersion: start, LockTtl: 1}, now))
			synctest.Wait()
		}

		ask(1, 2)
		require.Zero(t, started, "the lock has not expired")
		ask(1, percolator.Newest)
		ask(1, percolator.Newest)
		require.Equal(t, 1, started, "a resolution outlasts its first caller")
		for start := range uint64(2 * maxResolutions) {
			ask(start+1, percolator.Newest)
		}
		require.Equal(t, maxResolutions, started)

		tasks.Wait()
		ask(1, percolator.Newest)
		require.Equal(t, maxResolutions+1, started, "a failure is repeated")

		began := time.Now()
		stop()
		tasks.Wait()
		require.Zero(t, time.Since(began))
	})
}
