package serve

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// startDemo runs demo --load --txn until the test ends, and returns the address of its console.
func startDemo(t *testing.T) string {
	ctx, cancel := context.WithCancel(context.Background())
	printed, out := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		defer out.Close()
		ended <- runDemo(ctx, &command.Console{Out: out}, forLoad(embedded.Options{}), demonstration{load: true})
	}()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
	})
	url := ""
	for lines := bufio.NewScanner(printed); lines.Scan() && !strings.HasPrefix(lines.Text(), "Ctrl-C"); {
		if rest, ok := strings.CutPrefix(lines.Text(), "open the console in a browser: "); ok {
			url = rest
		}
	}
	require.NotEmpty(t, url)
	return url
}

func TestTheLoadOutlastsAKilledStore(t *testing.T) {
	if testing.Short() {
		t.Skip("six stores under load are too slow for -short and the race detector")
	}
	console, ctx, web := startDemo(t), t.Context(), network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	api := admin.NewClient(strings.TrimSuffix(console, "/console/"), web.Do)
	post := func(path string) int {
		resp, err := web.Post(console+"demo/stores/"+path, "", nil)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}
	regions, _, err := api.Regions(ctx, nil, 100)
	require.NoError(t, err)
	require.Len(t, regions.Regions, 36)
	detail, _, err := api.KeyDetail(ctx, []byte("user/0001"))
	require.NoError(t, err)
	require.NotEmpty(t, detail.Versions)

	require.Equal(t, http.StatusConflict, post("1/restart"))
	require.Equal(t, http.StatusNotFound, post("999/kill"))
	require.Equal(t, http.StatusNoContent, post("1/kill"))
	require.Equal(t, http.StatusConflict, post("1/kill"))
	var before *admin.Keys
	wait.Passes(t, func(t *assert.CollectT) {
		carts, _, err := api.Keys(ctx, nil, admin.MaxListedKeys)
		require.NoError(t, err)
		if before == nil {
			before = carts
		}
		require.NotEqual(t, before, carts)
	})
	require.Equal(t, http.StatusNoContent, post("1/restart"))
}
