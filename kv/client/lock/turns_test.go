package lock

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestRenewalPassesWaitingCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := newTurns()
		endFirst, err := turns.forCommit(t.Context())
		require.NoError(t, err)

		var order []string
		for _, kind := range []string{"commit", "commit", "renewal"} {
			await := turns.forCommit
			if kind == "renewal" {
				await = turns.forRenewal
			}
			go func() {
				if end, err := await(t.Context()); err == nil {
					order = append(order, kind)
					end()
				}
			}()
			synctest.Wait()
		}

		endFirst()
		synctest.Wait()
		require.Equal(t, []string{"renewal", "commit", "commit"}, order)
	})
}
