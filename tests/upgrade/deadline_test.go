package upgrade_test

import (
	"context"
	"errors"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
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

// leadsSession reports whether a store leads the region of the session, and asks for that if not.
func (b *bank) leadsSession(ctx context.Context, store uint64) bool {
	r, _ := b.scheduler.GetRegion(ctx, mvcc.EncodeKey(sessionKey)) // the caller tries again
	if r == nil {
		return false
	}
	if r.Leader.GetStoreId() == store {
		return true
	}

	transfer := admin.OperatorRequest{Name: "transfer-leader", Region: r.Meta.Id, ToStore: store}
	_, _, _ = b.Admin().AddOperator(ctx, transfer) // it fails while another order runs
	return false
}

// requireDeadlineTooEarly requires that a put with a deadline fails without effect, and says what to
// do, whichever store leads.
func (b *bank) requireDeadlineTooEarly() {
	t, ctx := b.t, within(b.t, 3*time.Minute)
	t.Helper()
	for _, store := range b.Stores {
		s, err := store.StoreStatus(ctx)
		require.NoError(t, err)
		leads := func() bool { return b.leadsSession(ctx, s.StoreID) }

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
func (b *bank) requireExpiry() {
	t := b.t
	t.Helper()
	const ttl = 500 * time.Millisecond

	began := time.Now()
	require.NoError(t, b.putSession(ttl))
	require.Eventually(t, func() bool { return !b.has(sessionKey) }, time.Minute, poll)
	require.GreaterOrEqual(t, time.Since(began), ttl, "the key has expired early")
	require.True(t, b.has(ownerKey))

	require.NoError(t, b.put(func(tx *client.Tx) error { return tx.Delete(ownerKey) }))
	awaitFormat(t, b.Cluster, b.dir, 7)
}
