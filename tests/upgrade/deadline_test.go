package upgrade_test

import (
	"context"
	"errors"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// A session is a key with a deadline. Its transaction also puts a plain key into another region.
var sessionKey, ownerKey = []byte("session/key"), []byte("a-session/owner")

func (b *bank) putSession(ttl time.Duration) error {
	return b.put(func(tx *client.Tx) error {
		return errors.Join(tx.Put(ownerKey, []byte("ada")), tx.PutTTL(sessionKey, []byte("open"), ttl))
	})
}

func (b *bank) has(key []byte) (found bool) {
	assert.NoError(b.t, persist(func(ctx context.Context) (err error) {
		_, found, err = b.kv.Txn().Get(ctx, key)
		return err
	}))
	return found
}

// requireExpiry requires that a put with a deadline works, and that its key then expires.
func (b *bank) requireExpiry() {
	t := b.t
	t.Helper()
	const ttl = 500 * time.Millisecond

	began := time.Now()
	require.NoError(t, b.putSession(ttl))
	wait.Until(t, "the key has expired", func() bool { return !b.has(sessionKey) })
	require.GreaterOrEqual(t, time.Since(began), ttl, "the key has expired early")
	require.True(t, b.has(ownerKey))

	require.NoError(t, b.put(func(tx *client.Tx) error { return tx.Delete(ownerKey) }))
}
