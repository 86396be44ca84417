package backup

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestABackupStartsAgainAfterARangeDeletion(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir() // no watch has ever run
	s.write(slices.Concat(sample("k/a", 2000), sample("k/b", 2), sample("n/", 2))...)

	s.during("copying", 0, func() { s.destroy("n/") })
	s.create(t.TempDir(), CreateOptions{Prefix: []byte("k/")})
	require.Empty(t, s.notes, "the deleted keys only share the region")

	s.during("copying", 1, func() {
		s.write(row("k/moved", "1"))
		s.destroy("k/a")
	})
	s.create(dir, CreateOptions{})
	s.requireNote("starting the backup again, because a range of keys was deleted")
	require.Equal(t, []State{Complete}, statesOf(t, dir))
	s.requireRestores(dir, "k/", RestoreOptions{}, s.rows("k/")...)

	o := s.options
	o.Progress = func(Progress) {
		s.write(row("k/a", "1"))
		s.destroy("k/a")
	}
	_, err := Create(t.Context(), s.address, dir, CreateOptions{Options: o})
	require.ErrorAs(t, err, new(*bulk.Deleted))
	require.Equal(t, []State{Complete}, statesOf(t, dir))
	require.Zero(t, s.holds())
}

func TestABackupIsNotContinuedWithoutItsHold(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.write(sample("k/", 2000)...)
	s.interruptCreate(dir, CreateOptions{})
	s.conn.Release(t.Context(), fullHoldName(lastEntry(t, dir).ID)) // as on disks from before the backup

	s.write(row("k/00000", "another history"))
	s.create(dir, CreateOptions{})
	s.requireNote("older disks")
	s.requireRestores(dir, "k/", RestoreOptions{}, s.rows("k/")...)
}

func TestAComparisonNeedsASecondReplica(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.write(row("a", "1"))
	o := ChainOptions{CreateOptions: CreateOptions{Options: s.options, Compare: true}}
	_, err := Create(t.Context(), s.address, dir, o.CreateOptions)
	require.ErrorContains(t, err, "has no other replica")
	require.ErrorContains(t, s.follow(dir, o).awaitEnd(), "has no other replica")
	require.Empty(t, statesOf(t, dir))
	require.Nil(t, s.reported().Whole)
}

func TestAComparisonOutlastsTheLossOfALeader(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true, testcluster.Stores(3)), t.TempDir()
	s.write(sample("k/", 2000)...)
	s.split("k/01500")
	s.add("shop", "")
	s.fill("shop", 2)
	var o CreateOptions
	_, o.Recipients = newKey(t)
	s.interruptCreate(dir, o)

	o.Compare = true
	s.during("copying", 100<<10, func() { s.Kill(s.Leader([]byte("k/"))) })
	info := s.create(dir, o)
	require.True(t, info.Compared)
	require.EqualValues(t, 2004, info.Keys)
	s.requireNote("begun without a comparison")
	s.requireNote("raw keys were not compared")
}

func TestAComparisonFindsALeaderThatLacksKeys(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	ctx := t.Context()
	c, err := embedded.Start(ctx, embedded.Options{Dir: t.TempDir(), Stores: 3})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	s := &site{t: t, address: Cluster{Endpoints: []string{c.Endpoint()}}, options: Options{StateDir: t.TempDir()}}
	s.conn, err = s.address.connect(ctx)
	require.NoError(t, err)
	t.Cleanup(s.conn.Close)
	s.conn.Transactional = true
	for _, prefix := range []string{"first/", "middle/", "last/"} {
		s.write(sample(prefix, 600)...)
	}
	s.create(t.TempDir(), CreateOptions{Compare: true})

	for prefix, lost := range map[string]int{"first/": 0, "middle/": 300, "last/": 597} {
		// Each store loses another key, so the test need not know which of them leads.
		for i := range 3 {
			key, e := mvcc.EncodeKey(fmt.Appendf(nil, "%s%05d", prefix, lost+i)), c.Store(i).Engine()
			_, err := e.DeleteRange(engine.Write, key, mvcc.After(key))
			require.NoError(t, err)
		}

		dir := t.TempDir()
		_, err := Create(ctx, s.address, dir, CreateOptions{Options: s.options, Prefix: []byte(prefix), Compare: true})
		require.ErrorIs(t, err, errReplicasDiffer, prefix)
		require.Empty(t, statesOf(t, dir))
		require.Zero(t, s.holds())
	}
}

func TestARestoreWaitsForATimeThatIsSecondsAhead(t *testing.T) {
	t.Parallel()
	s, to, dir := newSite(t, true), newSite(t, true), t.TempDir()
	s.write(row("a", "1"))
	s.Advance(2 * time.Second)
	info := s.create(dir, CreateOptions{})
	to.mustRestore(dir, RestoreOptions{})
	require.Greater(t, to.now(), info.Timestamp)
}
