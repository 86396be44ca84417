package main

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestCacheFollowsTheCluster(t *testing.T) {
	cluster := testcluster.Start(t, testcluster.Stores(1))
	kv, cache := cluster.Client(), NewCache()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	start := func() (stop func()) {
		ctx, cancel := context.WithCancel(ctx)
		ended := make(chan error, 1)
		go func() { ended <- cache.Run(ctx, kv, []byte("a"), []byte("d")) }()
		return func() {
			cancel()
			require.ErrorIs(t, <-ended, context.Canceled)
		}
	}
	write := func(key, value string) client.Timestamp {
		at, err := put(ctx, kv, key, value)
		require.NoError(t, err)
		return at
	}
	remove := func(key string) {
		require.NoError(t, kv.Update(ctx, func(tx *client.Tx) error { return tx.Delete([]byte(key)) }))
	}
	expect := func(at client.Timestamp, want map[string]string) {
		t.Helper()
		require.NoError(t, cache.Wait(ctx, at))
		got := make(map[string]string)
		for _, key := range []string{"a", "b", "c", "d"} {
			if value, found := cache.Get(key); found {
				got[key] = value
			}
		}
		require.Equal(t, want, got)
	}

	write("a", "1")
	write("b", "1")
	stop := start()
	expect(write("d", "outside"), map[string]string{"a": "1", "b": "1"})

	cluster.SplitTxn([]byte("c"))
	remove("a")
	expect(write("c", "2"), map[string]string{"b": "1", "c": "2"})

	// No watch sees this delete, so the resets of the next one must remove the key.
	stop()
	remove("b")
	defer start()()
	expect(write("a", "3"), map[string]string{"a": "3", "c": "2"})
}
