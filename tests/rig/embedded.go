package rig

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// StartEmbedded starts an embedded cluster, and waits until it is ready.
func StartEmbedded(t testing.TB, o embedded.Options) *embedded.Cluster {
	t.Helper()
	adjust := o.AdjustScheduler
	o.AdjustScheduler = func(s *server.Options) {
		lengthenLease(s)
		if adjust != nil {
			adjust(s)
		}
	}

	ctx := Context(t)
	c, err := embedded.Start(ctx, o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })

	require.NoError(t, c.WaitReady(ctx))
	return c
}
