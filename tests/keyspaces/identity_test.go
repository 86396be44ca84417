package keyspaces

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// watchUntilNow returns the resets and puts after a position, and the last position.
func (c *catalogRig) watchUntilNow(kv *client.Client, after client.Position) (events []string, last client.Position, _ error) {
	now, err := kv.Now(c.t.Context())
	require.NoError(c.t, err)
	for e, err := range kv.Watch(c.t.Context(), client.Watch{After: after, Until: now, Contents: after.Time == 0}) {
		switch {
		case err != nil:
			return nil, last, err
		case e.Kind == client.EventResolved:
			last, err = client.ParsePosition(e.Position.String())
			require.NoError(c.t, err)
		default:
			events = append(events, string(e.Kind)+" "+string(e.Key))
		}
	}
	return events, last, nil
}

func TestAClientDoesNotReachTheNextOwnerOfItsPrefix(t *testing.T) {
	c := startCatalogRig(t, 1, nil)
	spec := keyspaceadmin.CreateRequest{Name: "app", Prefix: []byte("app/")}
	old := c.create(spec)
	c.commit(old, "old")
	c.drop("app")
	next := c.create(spec)
	c.commit(next, "new")

	err := old.Update(t.Context(), func(tx *client.Tx) error { return tx.Put([]byte("old"), nil) })
	require.ErrorIs(t, err, client.ErrKeyspaceNotFound)
	err = old.View(t.Context(), func(tx *client.Tx) error {
		_, _, err := tx.Get(t.Context(), []byte("new"))
		return err
	})
	require.ErrorIs(t, err, client.ErrKeyspaceNotFound)
	_, _, err = c.watchUntilNow(old, client.Position{})
	require.ErrorIs(t, err, client.ErrKeyspaceNotFound)
	require.Equal(t, []string{"new"}, c.committed(next))
}

func TestARestoreDoesNotWriteToTheNextOwnerOfItsPrefix(t *testing.T) {
	c, dir := startCatalogRig(t, 1, nil), t.TempDir()
	cluster, o := backup.Cluster{Endpoints: c.endpoints}, backup.Options{StateDir: t.TempDir()}
	c.commit(c.create(keyspaceadmin.CreateRequest{Name: "app", Prefix: []byte("app/")}), "k")
	_, err := backup.Create(t.Context(), cluster, dir, backup.CreateOptions{Options: o, Keyspace: "app"})
	require.NoError(t, err)

	spec := keyspaceadmin.CreateRequest{Name: "copy", Prefix: []byte("copy/")}
	c.create(spec)
	replace := sync.OnceFunc(func() {
		c.drop("copy")
		require.Empty(t, c.committed(c.create(spec)))
	})
	o.Progress = func(p backup.Progress) {
		if p.Step == "loading" {
			replace()
		}
	}
	_, err = backup.Restore(t.Context(), cluster, dir, backup.RestoreOptions{Options: o, Keyspace: "copy"})
	require.ErrorIs(t, err, client.ErrKeyspaceNotFound)
	require.Empty(t, c.committed(c.dial("copy")))
}

func TestAPositionOfADroppedKeyspaceBeginsWithAReset(t *testing.T) {
	c, spec := startCatalogRig(t, 1, nil), keyspaceadmin.CreateRequest{Name: "shop", Kind: "both"}
	kv := c.create(spec)
	resume := func(after client.Position, want ...string) client.Position {
		t.Helper()
		events, last, err := c.watchUntilNow(kv, after)
		require.NoError(t, err)
		require.Equal(t, want, events)
		return last
	}
	resume(client.Position{}, "reset ") // the cluster records range deletions from here on
	saved := resume(client.Position{}, "reset ")
	require.EqualValues(t, 1, saved.Keyspace)
	withoutID := client.Position{Cluster: saved.Cluster, Time: saved.Time}
	c.commit(kv, "old")
	resume(saved, "put old")
	resume(withoutID, "put old")

	c.drop("shop")
	kv = c.create(spec)
	c.commit(kv, "new")
	resume(withoutID, "reset ", "put new")
	saved = resume(saved, "reset ", "put new")
	c.commit(kv, "later")
	resume(saved, "put later")
}
