package txn_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// The store has become the leader after the lock was written, and has no timestamp.
func TestAHeartbeatNeedsNoScheduler(t *testing.T) {
	s, key := newStore(t, 1000), []byte("k")
	_, err := s.kv().Prewrite(t.Context(), s.one(key), percolator.Prewrite{Start: 5, Primary: key, TTL: 1, Mutations: []percolator.Mutation{{Key: key}}})
	require.NoError(t, err)

	kv := txn.New(s, txn.Options{Locks: s.locks, Now: func(context.Context) (uint64, error) { return 0, errors.New("down") }})
	ttl, err := kv.Heartbeat(t.Context(), s.one(key), 5, key, 9, 0)
	require.NoError(t, err)
	require.EqualValues(t, 9, ttl)
}

func TestOnlyExpiryConsultsSpare(t *testing.T) {
	o := newOne(t, txn.Options{Spare: func(context.Context, uint64, uint64) bool {
		t.Error("Spare was called")
		return true
	}})
	o.lock(5, "a")
	o.lock(6, "b")

	s, err := o.CheckStatus(t.Context(), o.ref, percolator.CheckStatus{Primary: []byte("a"), Start: 5, Now: txn.Timestamp(1000, 0)})
	require.NoError(t, err)
	require.EqualValues(t, 1000, s.TTL)

	s, err = o.CheckStatus(t.Context(), o.ref, percolator.CheckStatus{Primary: []byte("a"), Start: 5, Now: percolator.Newest})
	require.NoError(t, err)
	require.Equal(t, percolator.TTLExpireRollback, s.Action)
	require.NoError(t, o.Cleanup(t.Context(), o.ref, 6, []byte("b"), 0))
}
