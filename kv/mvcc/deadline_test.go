package mvcc_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

func TestADeadlinePassesFromTheLockToTheVersion(t *testing.T) {
	key, lock := mvcc.EncodeKey([]byte("key")), asyncLock
	lock.Deadline = 1000
	var w mvcc.Writes
	w.Lock(key, lock)
	w.Commit(key, lock, mvcc.Front{}, 302)
	locked, committed := w.Ops()[0], w.Ops()[1]

	// Stores hold these bytes, which are followed by the checksum.
	require.Regexp(t, "^010106ac020100ad02036b6579020173027475e80776.{8}$", fmt.Sprintf("%x", locked.Value))
	require.Regexp(t, "^010104ac02e80776.{8}$", fmt.Sprintf("%x", committed.Value))

	decoded, err := mvcc.DecodeLock(key, locked.Value)
	require.NoError(t, err)
	require.Equal(t, lock, decoded)

	version, err := mvcc.DecodeVersion(committed.Key, 302, committed.Value)
	require.NoError(t, err)
	require.Equal(t, mvcc.Version{Kind: mvcc.Put, Start: 300, Commit: 302, Value: []byte("v"), Deadline: 1000}, version)

	of, deadline := mvcc.DeadlineOf(committed.Key, committed.Value)
	require.Equal(t, key, of)
	require.EqualValues(t, 1000, deadline)
}

// A front row has a part of a timestamp where a version has its flags.
func TestAFrontRowHasNoDeadline(t *testing.T) {
	var w mvcc.Writes
	w.Rollback(mvcc.EncodeKey([]byte("key")), 1<<60-1, mvcc.Front{Locked: 5}, false)
	front := w.Ops()[1]
	require.Equal(t, engine.Write, front.CF)

	_, deadline := mvcc.DeadlineOf(front.Key, front.Value)
	require.Zero(t, deadline)
}
