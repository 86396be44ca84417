package client_test

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

func TestSerializableStories(t *testing.T) {
	t.Parallel()
	serializableStories(t, startRealStore(t, "z"))
}

func serializableStories(t *testing.T, s *realStore) {
	serializable, snapshot := client.TxOptions{}, client.TxOptions{SnapshotIsolation: true}
	reads := map[string]func(t *testing.T, tx *client.Tx, key string){
		"get": func(t *testing.T, tx *client.Tx, key string) { get(t, tx, key) },
		"batch": func(t *testing.T, tx *client.Tx, key string) {
			_, err := tx.BatchGet(t.Context(), bytesOf(key, key))
			require.NoError(t, err)
		},
		"range": func(t *testing.T, tx *client.Tx, key string) {
			require.Len(t, collect(t, tx, client.Scan{From: []byte(key), Limit: 1, KeyOnly: true}), 1)
		},
	}

	// Each of two transactions reads the key that the other writes. It returns the second one's error.
	skew := func(t *testing.T, c *relay, o client.TxOptions, read func(*testing.T, *client.Tx, string), a, b string) error {
		one, two := c.begin(t, o), c.begin(t, o)
		read(t, one, a)
		read(t, two, b)
		set(t, one, "one", b)
		set(t, two, "two", a)
		require.NoError(t, one.Commit(t.Context()))
		return two.Commit(t.Context())
	}
	for _, protocol := range protocols {
		t.Run("write skew in "+protocol.String(), func(t *testing.T) {
			t.Parallel()
			c := s.relay(t, client.Options{Protocol: protocol})
			for _, o := range []client.TxOptions{serializable, {Serializable: true}, {Pessimistic: true}} {
				for name, read := range reads {
					for _, region := range []string{"b", "z"} {
						a := fmt.Sprint("a/", protocol, o, name, region)
						b, before := region+a, "-"
						if name == "range" { // the others read absent keys
							put(t.Context(), t, c.Client, a, "0", b, "0")
							before = "0"
						}
						require.ErrorIs(t, skew(t, c, o, read, a, b), client.ErrConflict, a)
						require.Equal(t, []string{before, "one"}, values(t.Context(), t, c.Client, a, b))
					}
				}
			}
		})
	}

	t.Run("GetForUpdate protects its key under snapshot isolation", func(t *testing.T) {
		t.Parallel()
		c, forUpdate := s.relay(t, client.Options{}), func(t *testing.T, tx *client.Tx, key string) { lock(t, tx, key) }
		require.NoError(t, skew(t, c, snapshot, reads["get"], "plain/a", "plain/b"))
		require.ErrorIs(t, skew(t, c, snapshot, forUpdate, "update/a", "update/b"), client.ErrConflict)
		tx := c.begin(t, snapshot)
		lock(t, tx, "update/c")
		put(t.Context(), t, c.Client, "update/c", "1")
		require.ErrorIs(t, tx.Commit(t.Context()), client.ErrConflict)
		require.Nil(t, c.last(isLock), "optimistic transactions need no pessimistic locks")
	})

	t.Run("a reader locks nothing, and a writer notices a phantom", func(t *testing.T) {
		t.Parallel()
		c := s.relay(t, client.Options{})
		reader, writer := c.begin(t, serializable), c.begin(t, serializable)
		get(t, reader, "phantom/a")
		require.Empty(t, collect(t, writer, client.Scan{From: []byte("phantom/"), To: []byte("phantom0")}))
		put(t.Context(), t, c.Client, "phantom/a", "1")
		require.NoError(t, reader.Commit(t.Context()))
		require.Zero(t, reader.CommitTS())
		set(t, writer, "none", "phantom0")
		require.ErrorIs(t, writer.Commit(t.Context()), client.ErrConflict)
	})

	t.Run("a locking read does not hide that an earlier read is outdated", func(t *testing.T) {
		t.Parallel()
		c, ctx, runs := s.relay(t, client.Options{}), t.Context(), 0
		require.NoError(t, c.UpdateWith(ctx, client.TxOptions{Pessimistic: true}, func(tx *client.Tx) error {
			get(t, tx, "outdated")
			if runs++; runs == 1 {
				put(ctx, t, c.Client, "outdated", "1")
			}
			_, _, err := tx.GetForUpdate(ctx, []byte("outdated"))
			return err
		}))
		require.Equal(t, 2, runs)
	})
}

func TestOnlyWritersHaveALimitOfReads(t *testing.T) {
	t.Parallel()
	c := startRealStore(t, "z").relay(t, client.Options{})
	largeKeys := func(n int) (keys [][]byte) {
		for i := range n {
			keys = append(keys, binary.BigEndian.AppendUint16(make([]byte, 8<<10-2), uint16(i)))
		}
		return keys
	}
	gets := func(n, times int) func(*client.Tx) error {
		return func(tx *client.Tx) (err error) {
			for i := 0; i < times && err == nil; i++ {
				_, err = tx.BatchGet(t.Context(), largeKeys(n))
			}
			return err
		}
	}
	scans := func(tx *client.Tx) error {
		bound := make([]byte, 8<<10)
		for range 1025 {
			for _, err := range tx.Range(t.Context(), client.Scan{From: bound, To: bound}) {
				return err
			}
		}
		return nil
	}
	write := func(tx *client.Tx) error { return tx.Put([]byte("k"), nil) }
	run := func(o client.TxOptions, steps ...func(*client.Tx) error) error {
		tx := c.begin(t, o)
		for _, step := range steps {
			_ = step(tx) // the commit must fail also if the caller ignores an error
		}
		return tx.Commit(t.Context())
	}

	for name, read := range map[string]func(*client.Tx) error{"just beyond": gets(2049, 1), "far beyond": gets(4097, 1), "scans": scans} {
		require.NoError(t, c.Update(t.Context(), read), name)
		require.NoError(t, run(client.TxOptions{SnapshotIsolation: true}, read, write), name)
		for _, err := range []error{run(client.TxOptions{}, read, write), run(client.TxOptions{}, write, read)} {
			require.ErrorAs(t, err, new(*client.Refused), name)
			require.ErrorContains(t, err, "SnapshotIsolation", name)
		}
	}
	require.NoError(t, run(client.TxOptions{}, write, gets(64, 70)), "a key counts once")
}

func TestTwoIsolationLevelsAreRefused(t *testing.T) {
	_, err := newFake(t, 1).client(client.Options{}).BeginWith(t.Context(), client.TxOptions{Serializable: true, SnapshotIsolation: true})
	require.ErrorAs(t, err, new(*client.Refused))
}
