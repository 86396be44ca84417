package command

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPrefixIsCheckedUntilItsFirstKeyAppears(t *testing.T) {
	for key, mistake := range map[string]bool{"vol\xfd": true, `vol\xfd`: false, "other": false} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			has := func(_ context.Context, prefix []byte) (bool, error) {
				if time.Since(began) == prefixRecheck {
					return false, io.ErrUnexpectedEOF // an outage does not end the command
				}
				return time.Since(began) > time.Minute && string(prefix) == key, nil
			}

			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			err := Prefix(`vol\xfd`).CheckDuring(ctx, &Console{Err: io.Discard}, has, func(ctx context.Context) error {
				<-ctx.Done()
				return nil
			})
			require.Equal(t, mistake, err != nil, "%q: %v", key, err)
			require.Equal(t, mistake, time.Since(began) < time.Hour)
		})
	}
}
