package upgrade_test

import (
	"context"
	"errors"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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

// requireDeadlineTooEarly requires that a put with a deadline fails without effect, and says what to
// do, whichever store leads.
func (b *bank) requireDeadlineTooEarly() {
	t, ctx := b.t, within(b.t, 3*time.Minute)
	t.Helper()
	for _, store := range b.Stores {
		s, err := store.StoreStatus(ctx)
		require.NoError(t, err)
		leads := func() bool { return leadsKey(ctx, b.Cluster, b.scheduler, s.StoreID, sessionKey) }

		for led := false; !led; led = leads() { // an order may move the leader meanwhile
			require.Eventually(t, leads, time.Minute, poll)
			alone := b.put(func(tx *client.Tx) error { return tx.PutTTL(sessionKey, []byte("open"), time.Hour) })
			for _, err := range []error{alone, b.putSession(time.Hour)} {
				require.ErrorAs(t, err, new(*client.Refused), store.Name)
				require.ErrorContains(t, err, "upgrade", store.Name)
			}
		}
		require.False(t, b.has(sessionKey) || b.has(ownerKey), store.Name)
	}
}

// requireExpiry requires that a put with a deadline works, and that its key then expires.
// The directories must have the given format afterwards.
func (b *bank) requireExpiry(format int) {
	t := b.t
	t.Helper()
	const ttl = 500 * time.Millisecond

	began := time.Now()
	require.NoError(t, b.putSession(ttl))
	require.Eventually(t, func() bool { return !b.has(sessionKey) }, time.Minute, poll)
	require.GreaterOrEqual(t, time.Since(began), ttl, "the key has expired early")
	require.True(t, b.has(ownerKey))

	require.NoError(t, b.put(func(tx *client.Tx) error { return tx.Delete(ownerKey) }))
	awaitFormat(t, b.Cluster, b.dir, format)
}
