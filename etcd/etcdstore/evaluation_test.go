package etcdstore

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestPanicIsReportedWithoutUserData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := newStore(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		evaluate := func(f func()) error {
			return s.newEvaluation(t.Context()).run(new(state), nil, func(*evaluation) error {
				f()
				return nil
			})
		}

		require.Equal(t, errLongKey, evaluate(func() { check(errLongKey) }))
		require.Empty(t, log.String(), "check reports ordinary errors")

		for range 3 {
			err := evaluate(func() { panic("the key is secret") })
			require.Equal(t, 1, strings.Count(log.String(), "level=ERROR"))
			require.Equal(t, codes.Internal, status.Code(err))
			require.ErrorContains(t, err, "the gateway's log")
		}
		require.Contains(t, log.String(), "evaluation_test.go", "the stack shows where it happened")
		require.NotContains(t, log.String(), "secret")

		<-time.After(time.Minute)
		require.Error(t, evaluate(func() { _ = log.String()[log.Len()] }))
		require.Contains(t, log.String(), "index out of range")
		require.EqualValues(t, 4, s.Stats().Panics)
	})
}
