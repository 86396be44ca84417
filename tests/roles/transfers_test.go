package roles

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Stores confirm limits in their reports, which must therefore pass with a store's certificate, also
// to the next leader.
func TestStoresReportTransfersToEveryLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	api := c.As("admin").Admin()
	confirmed := func(collect *assert.CollectT) {
		list, _, err := api.TransferLimits(t.Context())
		require.NoError(collect, err)
		require.Len(collect, list, size)
		for _, l := range list {
			require.Equal(collect, []any{3, ""}, []any{l.Send.AtOnce, l.Note})
		}
	}
	wait.Passes(t, func(collect *assert.CollectT) {
		_, _, err := api.LimitTransfers(t.Context(), admin.TransferLimitRequest{AtOnce: new(3)})
		require.NoError(collect, err)
	})
	wait.Passes(t, confirmed)
	wait.Passes(t, func(collect *assert.CollectT) {
		_, err := api.Do(t.Context(), "POST", "/pd/api/v1/leader/resign", nil, nil)
		require.NoError(collect, err)
	})
	wait.Passes(t, confirmed)
}
