package cluster

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// With a limit of 2 GiB, pebble's cache borrows enough for all rows. A lower limit of the runtime
// stands for a heap that other work has filled.
func TestTheCacheBorrowsOnlyFreeMemory(t *testing.T) {
	testlength.SkipIfShort(t)
	const rows, valueBytes = 200, 1 << 20
	binary, err := process.Binary()
	require.NoError(t, err)

	for _, want := range []struct{ heap, least, most int64 }{{2048, 140, 240}, {220, 20, 130}} { // MiB
		t.Run(fmt.Sprint(want.heap), func(t *testing.T) {
			ctx := within(t, 3*time.Minute)
			c, err := process.StartCluster(ctx, process.ClusterOptions{
				Binary: binary, Dir: t.TempDir(), Stores: 1, Engine: "pebble",
				Env: []string{"FLOTILLA_STORAGE_MEMORY_LIMIT=2GiB", fmt.Sprintf("GOMEMLIMIT=%dMiB", want.heap)},
			})
			require.NoError(t, err)
			t.Cleanup(func() { _ = c.Kill() })
			kv, err := client.Dial(ctx, c.Endpoints(), nil, client.Options{RawOnly: true})
			require.NoError(t, err)
			defer kv.Close()

			for i := range rows {
				require.NoError(t, kv.Put(ctx, fmt.Append(nil, i), make([]byte, valueBytes)))
			}
			for i := range 2 * rows {
				_, err := kv.Scan(ctx, client.Scan{From: fmt.Append(nil, i%rows), Limit: 1})
				require.NoError(t, err)
			}

			wait.NoError(t, "the cache has its size", func() error {
				cached := cachedMiB(t, c.Stores[0])
				resident, err := c.Stores[0].AnonymousMemory()
				if cached < want.least || cached > want.most || resident>>20 > want.heap*11/10 {
					return fmt.Errorf("%d MiB are cached, and %d MiB resident", cached, resident>>20)
				}
				t.Logf("%d MiB are cached, and %d MiB resident", cached, resident>>20)
				return err
			})
		})
	}
}

func cachedMiB(t *testing.T, store *process.Role) int64 {
	response, err := http.Get("http://" + store.Status + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	require.NoError(t, err)

	_, figure, _ := strings.Cut(string(metrics), `tikv_server_mem_trace_sum{name="engine-cache"}`)
	var bytes float64
	_, err = fmt.Sscan(figure, &bytes)
	require.NoError(t, err)
	return int64(bytes) >> 20
}
