package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

func TestDeletePrefixBesideWriters(t *testing.T) {
	t.Parallel()
	s := startRealStore(t)

	// deleteBeside runs change after each scan of the deletion, unless a lock is in its way. It
	// returns the numbers of deleted and of remaining keys.
	deleteBeside := func(t *testing.T, prefix string, change func(tx *client.Tx, scans int) error) (deleted, left int) {
		c, scans := s.relay(t, client.Options{}), 0
		c.hook = func(ctx context.Context, q *request) (*response, error) {
			a, err := s.call(ctx, q)
			if isScan(q) {
				scans++
				failed := s.Client().UpdateWith(ctx, noWait, func(tx *client.Tx) error { return change(tx, scans) })
				assert.True(t, failed == nil || errors.Is(failed, client.ErrLockWait), "%v", failed)
			}
			return a, err
		}

		deleted, commit, err := c.Txn().DeletePrefix(t.Context(), []byte(prefix))
		require.NoError(t, err)
		require.Equal(t, deleted == 0, commit == 0)
		s.awaitNoLocks(t, prefix)
		reader := s.relay(t, client.Options{}).begin(t, client.TxOptions{})
		return deleted, len(collect(t, reader, client.Prefix([]byte(prefix))))
	}

	for times := 1; times <= 4; times++ {
		t.Run(fmt.Sprintf("a key is replaced %d times", times), func(t *testing.T) {
			prefix := fmt.Sprint("replaced", times, "/")
			put(t.Context(), t, s.Client(), prefix+"1", "")
			deleted, left := deleteBeside(t, prefix, func(tx *client.Tx, scans int) error {
				if scans > times {
					return nil
				}
				return errors.Join(tx.Delete(fmt.Append(nil, prefix, scans)), tx.Put(fmt.Append(nil, prefix, scans+1), nil))
			})
			require.Equal(t, []int{1, 0}, []int{deleted, left})
		})
	}

	t.Run("a key changes all the time", func(t *testing.T) {
		put(t.Context(), t, s.Client(), "hot/1", "", "hot/2", "")
		deleted, left := deleteBeside(t, "hot/", func(tx *client.Tx, _ int) error { return tx.Put([]byte("hot/2"), nil) })
		require.Equal(t, []int{2, 0}, []int{deleted, left})
	})

	t.Run("keys are added all the time", func(t *testing.T) {
		put(t.Context(), t, s.Client(), "added/0", "")
		deleted, left := deleteBeside(t, "added/", func(tx *client.Tx, scans int) error {
			return tx.Put(fmt.Append(nil, "added/", scans), nil)
		})
		require.Equal(t, []int{1, 1}, []int{deleted, left})
	})

	t.Run("another client deletes the keys", func(t *testing.T) {
		put(t.Context(), t, s.Client(), "gone/1", "", "gone/2", "")
		deleted, left := deleteBeside(t, "gone/", func(tx *client.Tx, scans int) error {
			return tx.Delete(fmt.Append(nil, "gone/", scans))
		})
		require.Equal(t, []int{0, 0}, []int{deleted, left})
	})
}

// Each worker renames its key without a pause, so most scans of the deletion are outdated at once.
func TestDeletePrefixCatchesUpWithRenamedKeys(t *testing.T) {
	t.Parallel()
	const workers = 16
	c, ctx := startRealStore(t).relay(t, client.Options{}), t.Context()
	errGone := errors.New("the key is gone")

	var started, ended sync.WaitGroup
	for worker := range workers {
		key := func(n int) []byte { return fmt.Appendf(nil, "job/%d/%d", worker, n) }
		rename := func(n int) error {
			return c.Update(ctx, func(tx *client.Tx) error {
				if _, found, err := tx.Get(ctx, key(n)); !found {
					return cmp.Or(err, errGone)
				}
				return errors.Join(tx.Delete(key(n)), tx.Put(key(n+1), nil))
			})
		}

		put(ctx, t, c.Client, string(key(0)), "")
		started.Add(1)
		ended.Go(func() {
			err := rename(0)
			started.Done()
			for n := 1; err == nil; n++ {
				err = rename(n)
			}
		})
	}
	t.Cleanup(ended.Wait)
	started.Wait()

	deleted, _, err := c.Txn().DeletePrefix(ctx, []byte("job/"))
	require.NoError(t, err)
	require.Equal(t, workers, deleted)
	require.Empty(t, collect(t, c.begin(t, client.TxOptions{}), client.Prefix([]byte("job/"))))
}
