package firstregion

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A store that waits for others says for whom, every ten seconds.
func TestWaitingForTheFirstRegionIsNotSilent(t *testing.T) {
	for name, c := range map[string]struct {
		registered []uint64
		want       string
	}{
		"too few":      {[]uint64{7, 4}, "3 stores to register; there are 2: [4 7]"},
		"dead founder": {[]uint64{7, 4, 2}, "store 2, which has the smallest id"},
	} {
		t.Run(name, func(t *testing.T) {
			s := &fakeScheduler{replicas: 3}
			registered(s, c.registered...)
			var said bytes.Buffer
			ctx, cancel := context.WithCancel(t.Context())
			j, waited := newJoiner(s, 7, &made{}), time.Duration(0)
			j.Logger = slog.New(slog.NewTextHandler(&said, nil))
			j.Sleep = func(ctx context.Context, d time.Duration) error {
				if waited += d; waited > 35*time.Second {
					cancel()
				}
				return ctx.Err()
			}
			require.ErrorIs(t, j.Join(ctx), context.Canceled)
			require.Equal(t, 3, strings.Count(said.String(), "waits_for="), said.String())
			require.Equal(t, 3, strings.Count(said.String(), c.want), said.String())
		})
	}
}
