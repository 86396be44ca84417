package shell

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/proto/kind"
)

// unanswered returns a session whose cluster never responds.
func unanswered() *session {
	return &session{Options: Options{Flags: &command.Flags{Cluster: command.Cluster{Timeout: time.Minute}},
		Kind: func(ctx context.Context) (kind.Kind, error) {
			<-ctx.Done()
			return "", ctx.Err()
		}}}
}

func TestEachCommandAndCompletionHasItsOwnTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := unanswered(), time.Now()
		for range 2 {
			require.ErrorIs(t, s.execute(t.Context(), "get a"), context.DeadlineExceeded)
		}
		require.Contains(t, s.complete(t.Context(), "get a").Remark, "cannot list the keys")
		require.Equal(t, 2*time.Minute+completionTimeout, time.Since(start))
	})
}

func TestATransactionHasLimits(t *testing.T) {
	s, keys := unanswered(), new(script.InTransaction)
	for _, s.open = range []*openTransaction{{keys: keys, commands: transaction.MaxKeys}, {keys: keys, bytes: transaction.MaxBytes - 1}} {
		require.ErrorContains(t, s.execute(t.Context(), "put a 1"), "exceeds the limit")
	}
}

func TestNothingRunsAfterAFailedBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, line := range []string{"begin", " BEGIN;", "begin transaction"} {
			s := unanswered()
			require.Error(t, s.execute(t.Context(), line))
			s.fail(line)
			require.ErrorIs(t, s.execute(t.Context(), "put a 1"), errFailed)
			require.ErrorContains(t, s.execute(t.Context(), "commit"), "nothing was written")
		}
	})
}
