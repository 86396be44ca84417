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
	serializable := client.TxOptions{Serializable: true}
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
			for _, o := range []client.TxOptions{serializable, {Serializable: true, Pessimistic: true}} {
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

	t.Run("GetForUpdate protects its key without the option", func(t *testing.T) {
		t.Parallel()
		c, forUpdate := s.relay(t, client.Options{}), func(t *testing.T, tx *client.Tx, key string) { lock(t, tx, key) }
		require.NoError(t, skew(t, c, client.TxOptions{}, reads["get"], "plain/a", "plain/b"))
		require.ErrorIs(t, skew(t, c, client.TxOptions{}, forUpdate, "update/a", "update/b"), client.ErrConflict)
		tx := c.begin(t, client.TxOptions{})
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
		require.NoError(t, c.UpdateWith(ctx, client.TxOptions{Serializable: true, Pessimistic: true}, func(tx *client.Tx) error {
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

func TestSerializableReadsAreLimited(t *testing.T) {
	t.Parallel()
	c, ctx := newFake(t, 1).client(client.Options{}), withTimeout(t)
	err := c.UpdateWith(ctx, client.TxOptions{Serializable: true}, func(tx *client.Tx) error {
		for i := range 2048 { // they count although they are written, and so need no store
			key := binary.BigEndian.AppendUint16(make([]byte, 8<<10-2), uint16(i))
			require.NoError(t, tx.Delete(key))
			lock(t, tx, string(key))
		}
		_, _, err := tx.Get(ctx, []byte("one more"))
		return err
	})
	require.ErrorAs(t, err, new(*client.Refused))
	require.ErrorContains(t, err, "16 MiB")
}

func TestSerializableScansAreLimited(t *testing.T) {
	t.Parallel()
	c, ctx := newFake(t, 1).client(client.Options{}), withTimeout(t)
	bound := make([]byte, 8<<10)
	err := c.UpdateWith(ctx, client.TxOptions{Serializable: true}, func(tx *client.Tx) error {
		for range 1025 {
			for _, err := range tx.Range(ctx, client.Scan{From: bound, To: bound}) {
				return err
			}
		}
		return nil
	})
	require.ErrorAs(t, err, new(*client.Refused))
	require.ErrorContains(t, err, "scans")
}
