package client_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

// The fake stores, like those of earlier releases, put no times to live into a scan.
func TestScanTTLAsksTiKVForEachKey(t *testing.T) {
	ctx := withTimeout(t)
	f := newFake(t, 3, "m")
	c := f.client(client.Options{})
	for _, key := range []string{"a", "b", "x", "y"} {
		require.NoError(t, c.Put(ctx, []byte(key), []byte(key)))
	}
	requests := 0
	f.mu.Lock()
	f.mishap = func(uint64, *kvrpcpb.Context, bool) *errorpb.Error {
		if requests++; requests == 2 { // the scan has returned it
			delete(f.data, "a")
		}
		return nil
	}
	f.mu.Unlock()
	pairs, err := c.ScanTTL(ctx, client.Scan{Limit: 2})
	require.NoError(t, err)
	for i := range pairs {
		require.InDelta(t, time.Now().Unix()+7, pairs[i].Expires, 5)
		pairs[i].Expires = 0
	}
	require.Equal(t, []client.PairTTL{
		{Pair: client.Pair{Key: []byte("b"), Value: []byte("b")}, TTL: 7 * time.Second},
		{Pair: client.Pair{Key: []byte("x"), Value: []byte("x")}, TTL: 7 * time.Second},
	}, pairs)
}
