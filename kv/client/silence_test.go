package client_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/client"
)

// A store that does not answer is given up when another one leads the region: long before
// the patience with a single attempt is over.
func TestSilentStoreThatLeadsNoMore(t *testing.T) {
	testlength.SkipIfShort(t)
	ctx := withTimeout(t)
	f := newFake(t, 2)
	c := f.client(client.Options{})
	require.NoError(t, c.Put(ctx, []byte("a"), []byte("1")))
	f.mu.Lock()
	f.swallow = func(store uint64, _ bool) bool { return store == 1 }
	f.mu.Unlock()
	written := make(chan error, 1)
	go func() { written <- c.Put(ctx, []byte("b"), []byte("2")) }()
	time.AfterFunc(300*time.Millisecond, func() { f.move(100, 2) })
	v, _, err := c.Get(ctx, []byte("a"))
	require.NoError(t, err)
	require.Equal(t, "1", string(v))
	err = <-written
	require.True(t, client.IsOutcomeUnknown(err), "%v", err)
}

func TestDeposedStoreIsWaitedForUntilSilenceEnds(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	const silence = 2500 * time.Millisecond
	f := newFake(t, 2)
	c := f.client(client.Options{Silence: silence})
	require.NoError(t, c.Put(withTimeout(t), []byte("a"), []byte("1")))
	f.mu.Lock()
	f.swallow = func(store uint64, _ bool) bool { return store == 1 }
	f.mu.Unlock()
	f.move(100, 2)
	start := time.Now()
	require.True(t, client.IsOutcomeUnknown(c.Put(withTimeout(t), []byte("b"), []byte("2"))))
	require.GreaterOrEqual(t, time.Since(start), silence)
}

// A store that leads is waited for, however slow it is.
func TestSlowLeaderIsWaitedFor(t *testing.T) {
	testlength.SkipIfShort(t)
	const patience = 2500 * time.Millisecond
	f := newFake(t, 2)
	f.swallow = func(uint64, bool) bool { return f.stores[1].frames == 1 }
	start := time.Now()
	_, _, err := f.client(client.Options{Patience: patience}).Get(withTimeout(t), []byte("a"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, time.Since(start), patience)
}
