package client_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

// The fake stores, like TiKV's, put no times to live into a scan. Their pairs must not pass for permanent.
func TestScanTTLRejectsPagesWithoutTimesToLive(t *testing.T) {
	ctx := withTimeout(t)
	c := newFake(t, 3, "m").client(client.Options{})
	require.NoError(t, c.Put(ctx, []byte("a"), []byte("a")))

	_, err := c.ScanTTL(ctx, client.Scan{})
	require.ErrorAs(t, err, new(*client.Refused))
}
