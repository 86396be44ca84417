package gc

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

type stuckError struct{ error }

func (stuckError) OthersEnded() {}

func TestAStuckTransactionDoesNotSpareYoungLocks(t *testing.T) {
	now := safepoint.Timestamp(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	for failure, endsYoungLocks := range map[error]bool{stuckError{errors.New("stuck")}: true, errors.New("no leader"): false} {
		var last uint64
		c := &Collector{o: Options{
			Settings: Settings{Life: time.Hour}, Env: env.Real(), Logger: slog.New(slog.DiscardHandler),
			Timestamp: func(context.Context) (uint64, error) { return now, nil },
			EndLocks: func(_ context.Context, upTo, _ uint64) (uint64, error) {
				last = upTo
				return 0, failure
			},
		}}
		require.ErrorIs(t, c.round(t.Context(), true), failure)
		require.Equal(t, endsYoungLocks, last == now, failure)
	}
}
