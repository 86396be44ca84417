package client_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
)

// outage skips the client's pauses while the scheduler is down, and brings it back after a gap.
type outage struct {
	env.Env
	f       *fakeCluster
	gap     time.Duration
	skipped time.Duration // guarded by f.mu
}

func (o *outage) Now() time.Time {
	o.f.mu.Lock()
	defer o.f.mu.Unlock()
	return o.Env.Now().Add(o.skipped)
}

func (o *outage) Sleep(ctx context.Context, d time.Duration) error {
	o.f.mu.Lock()
	if o.f.down {
		o.skipped += d
		o.f.down, d = o.skipped < o.gap, 0
	}
	o.f.mu.Unlock()
	return o.Env.Sleep(ctx, d)
}

func TestCallsResumeSoonAfterTheSchedulerHasANewLeader(t *testing.T) {
	ctx, key := withTimeout(t), []byte("a")
	for name, call := range map[string]func(*client.Client) error{
		"raw": func(c *client.Client) error { return c.Put(ctx, key, key) },
		"transaction": func(c *client.Client) error {
			return c.Update(ctx, func(tx *client.Tx) error { return tx.Put(key, key) })
		},
	} {
		for gap := 3 * time.Second; gap <= 8*time.Second; gap += time.Second {
			f := newFake(t, 1)
			f.down = true
			o := &outage{Env: env.Real(), f: f, gap: gap}
			require.NoError(t, call(f.client(client.Options{Env: o})), name)
			require.Less(t, o.skipped, gap+500*time.Millisecond, name)
		}
	}
}
