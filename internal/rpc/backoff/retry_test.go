package backoff

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
)

var (
	errAway    = errcode.New(errcode.Unavailable, "away")
	errUnknown = errcode.New(errcode.OutcomeUnknown, "unknown")
	errOther   = errors.New("other")
)

func TestTemporaryErrors(t *testing.T) {
	for _, err := range []error{
		errAway, errUnknown, errcode.New(errcode.SchedulerUnreachable, "silent"),
		fmt.Errorf("%w: %w", errcode.New(errcode.NotFound, "a cause with another code"), errAway),
	} {
		require.True(t, Temporary(err), err)
	}
	for _, err := range []error{nil, errOther, context.Canceled, errcode.New(errcode.Rejected, "no")} {
		require.False(t, Temporary(err), err)
	}
}

func TestRetryKeepsItsLimits(t *testing.T) {
	for name, c := range map[string]struct {
		retry    Retry
		err      error
		attempts int
	}{
		"success":       {Retry{}, nil, 1},
		"final error":   {Retry{}, errOther, 1},
		"own condition": {Retry{If: Always, Attempts: 3}, errOther, 3},
		"timeout":       {Retry{Timeout: 5 * time.Second}, errAway, 6},
		"context":       {Retry{}, errAway, 11},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10500*time.Millisecond)
			defer cancel()

			attempts := 0
			c.retry.Pause = time.Second
			err := c.retry.Do(ctx, func() error {
				attempts++
				return c.err
			})
			require.Equal(t, c.err, err, name)
			require.Equal(t, c.attempts, attempts, name)
		})
	}
}

func TestRetryReportsTheCauseInsteadOfAnAttemptThatWasCutOff(t *testing.T) {
	cutOff := errcode.New(errcode.Unavailable, "cut off")
	for last, want := range map[error]error{cutOff: errAway, errUnknown: errUnknown, errOther: errOther, nil: nil} {
		ctx, cancel := context.WithCancel(t.Context())
		first := true
		err := Retry{}.Do(ctx, func() error {
			if first {
				first = false
				return errAway
			}
			cancel()
			return last
		})
		cancel()
		require.Equal(t, want, err)
	}
}

func TestProgressStartsTheLimitsAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := Retry{Pause: time.Second, Timeout: time.Second}
		for range 2 {
			require.True(t, r.Again(t.Context(), errAway))
			require.False(t, r.Again(t.Context(), errAway))
			r.Reset()
		}
	})
}
