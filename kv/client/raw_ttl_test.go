package client_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestRawKeysLiveAtLeastTheirTime(t *testing.T) {
	ctx, cluster := t.Context(), testcluster.Start(t, testcluster.Stores(1))
	c, err := client.Dial(ctx, []string{cluster.Endpoint()}, nil, client.Options{RawOnly: true})
	require.NoError(t, err)
	defer c.Close()

	cluster.Advance(time.Minute) // the client's clock is now behind, which must not matter
	const ttl = time.Hour
	before := cluster.Now()
	require.NoError(t, c.PutTTL(ctx, []byte("put"), nil, ttl))
	require.NoError(t, c.BatchPut(ctx, []client.Pair{{Key: []byte("batch")}}, ttl))
	require.NoError(t, c.BatchPutTTL(ctx, []client.PairTTL{{Pair: client.Pair{Key: []byte("each")}, TTL: ttl}}))
	_, err = c.CompareAndSwap(ctx, []byte("swap"), nil, nil, ttl)
	require.NoError(t, err)

	pairs, err := c.ScanTTL(ctx, client.Scan{})
	require.NoError(t, err)
	require.Len(t, pairs, 4)
	for _, p := range pairs {
		require.WithinRange(t, time.Unix(p.Expires, 0), before.Add(ttl), cluster.Now().Add(ttl+time.Second), "%s", p.Key)
		require.LessOrEqual(t, p.TTL, ttl)

		left, _, err := c.GetKeyTTL(ctx, p.Key)
		require.NoError(t, err)
		require.LessOrEqual(t, left, ttl)
	}

	require.NoError(t, c.PutTTL(ctx, []byte("longest"), nil, raw.MaxTTL*time.Second))
	require.Error(t, c.PutTTL(ctx, []byte("too long"), nil, raw.MaxTTL*time.Second+1))
}
