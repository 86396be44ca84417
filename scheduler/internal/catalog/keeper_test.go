package catalog

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
)

func TestBadCreationChangesNothing(t *testing.T) {
	w := newWorld(t, 1)
	for want, s := range map[string]Spec{
		"1 to 64":           {Name: "a b"},
		"limit is 256":      {Name: "a", Prefix: make([]byte, 257)},
		"other than 0xff":   {Name: "a", Prefix: []byte{0xff}},
		"another name":      {Name: "DEFAULT", Prefix: []byte("p")},
		"only for a prefix": {Name: "a", Raw: true},
		"not transactional": {Name: "a", Kind: kind.Undecided},
		"of its cluster":    {Name: "a", Kind: kind.Raw, Prefix: []byte("p")},
		"one safe point":    {Name: "a", Config: map[string]string{"gc_management_type": "keyspace_level"}},
		"limit is 4096":     {Name: "a", Config: map[string]string{"k": strings.Repeat("v", 4096)}},
	} {
		_, err := w.begin(s)
		require.ErrorContains(t, err, want)
	}
	require.Zero(t, w.index().Revision)
	require.Equal(t, kind.Undecided, w.model.Kind())

	w.create("x", "x")
	_, err := w.begin(Spec{Name: "shop"})
	require.ErrorContains(t, err, "overlaps keyspace x")
	require.ErrorAs(t, w.keeper.EnsureDefault(t.Context()), new(*keyspace.Refusal))
}

func TestOlderProcessesAreNamed(t *testing.T) {
	w := newWorldBelowFloor(t, 1)
	older := w.descriptor(1)
	older.XXX_unrecognized = kind.AppendLevel(kind.Append(nil, kind.Undecided), 3)
	require.NoError(t, w.model.PutStore(t.Context(), older))
	_, err := w.begin(Spec{Name: "shop"})
	require.ErrorContains(t, err, "store 2 "+feature.TooOld)
	w.heartbeat(1)
	w.keeper.o.OlderMember = func(context.Context, uint64) string { return "pd2" }
	require.ErrorContains(t, w.keeper.EnsureDefault(t.Context()), `scheduler "pd2"`)
	require.Equal(t, kind.Undecided, w.model.Kind())
}

func TestReservationWaitsForEveryStore(t *testing.T) {
	w := newWorld(t, 1)
	w.create("vol", "v")
	w.stores[2].cut = true
	id := w.mustBegin("shop", "")
	w.settle()
	require.Contains(t, w.keeper.Waits(id), "store 3 does not answer")
	_, err := w.keeper.Drop(t.Context(), id, false)
	require.NoError(t, err)
	require.Equal(t, keyspace.Unreserved, w.index().Reservation)
	_, err = w.begin(Spec{Name: "shop"})
	require.ErrorContains(t, err, "needs store 3")
	w.create("other", "o")
}

func TestKeyThatArrivesDuringAReservationUndoesIt(t *testing.T) {
	w := newWorld(t, 1)
	id := w.mustBegin("shop", "")
	w.rows["x\x00late"] = byV1
	w.settle()
	_, err := w.keeper.awaitCreation(t.Context(), id, "shop")
	require.ErrorContains(t, err, `"x\x00late"`)
	require.Empty(t, w.index().Bounds())
	require.Empty(t, w.index().Keyspaces)
}

func TestDropCanBeUndoneForADay(t *testing.T) {
	w := newWorld(t, 1)
	id := w.create("vol", "v")
	w.rows["v1"], w.rows["w"] = int(id), byV1
	dropAndWait := func(d time.Duration) {
		_, err := w.keeper.Drop(t.Context(), id, false)
		require.NoError(t, err)
		w.Advance(d)
		w.settle()
	}
	dropAndWait(23 * time.Hour)
	_, err := w.keeper.SetState(t.Context(), id, keyspace.Enabled)
	require.NoError(t, err)
	dropAndWait(23 * time.Hour)
	require.Len(t, w.rows, 2)
	require.False(t, w.merge(mvcc.EncodeKey([]byte("v"))))
	dropAndWait(time.Hour)
	require.Equal(t, map[string]int{"w": byV1}, w.rows)
	require.True(t, w.merge(mvcc.EncodeKey([]byte("v"))))
}

func TestFullMarkFollowsTheSize(t *testing.T) {
	w := newWorld(t, 1)
	id := w.create("vol", "v")
	_, err := w.keeper.SetQuota(t.Context(), id, new(uint64(1000)), nil)
	require.NoError(t, err)
	fullAt := func(size uint64) bool {
		w.report(w.regionOf([]byte("v")), size)
		w.settle()
		return w.index().WithID(id).Full
	}
	require.False(t, fullAt(1000))
	require.True(t, fullAt(1001))
	require.True(t, fullAt(950))
	w.failOver()
	require.True(t, fullAt(0))
	require.EqualValues(t, 950, w.keeper.Usage()[id].Bytes)
	w.loseScheduler()
	require.True(t, fullAt(0))
	require.False(t, fullAt(949))
}

func TestStoreReturnsWithAHigherRevision(t *testing.T) {
	for _, changed := range []bool{false, true} {
		w := newWorld(t, 1)
		w.create("vol", "v")
		for _, name := range []string{"a", "b", "c"} {
			w.mustBegin(name, name)
		}
		w.poll(2)
		w.stores[2].cut = true
		w.loseScheduler()
		w.settle()
		if changed {
			w.create("new", "n")
		}
		w.stores[2].cut = false
		w.settle()
		require.Equal(t, changed, w.index().Named("new") != nil)
		require.Equal(t, changed, w.index().Named("c") == nil)
		require.Empty(t, w.keeper.Unconfirmed(w.index().Revision))
	}
}

func TestSchedulerOnAnOldDiskAdoptsTheStoresCatalog(t *testing.T) {
	w := newWorld(t, 1)
	id := w.create("vol", "v")
	_, err := w.keeper.Drop(t.Context(), id, false)
	require.NoError(t, err)
	old, err := w.disk.Range(t.Context(), "/", "0", 0)
	require.NoError(t, err)
	_, err = w.keeper.SetState(t.Context(), id, keyspace.Enabled)
	require.NoError(t, err)
	w.create("shop", "")
	want := w.index().Encode()

	w.Advance(2 * lifecycle.DropDelay)
	w.restartWith(old...)
	w.stores[0] = simulatedStore{}
	w.poll(0)
	require.Nil(t, w.stores[0].index, "it has received the old catalog")
	w.settle()
	require.Equal(t, want, w.index().Encode())
}

func TestLossOfEveryCopyNeedsAnAdministrator(t *testing.T) {
	w := newWorld(t, 1)
	id := w.create("shop", "")
	require.ErrorIs(t, w.keeper.AcceptLoss(t.Context()), errNotLost)
	clear(w.stores[:])
	w.loseScheduler()
	w.poll(0)
	require.ErrorIs(t, w.keeper.AcceptLoss(t.Context()), errNotLost, "other stores may have a copy")
	w.settle()
	require.True(t, w.keeper.Lost())
	_, err := w.keeper.Index()
	require.ErrorIs(t, err, ErrUnknown)
	require.Nil(t, duringAdoption(t.Context(), w.disk, w.keeper.current.Load()))
	require.NoError(t, w.keeper.AcceptLoss(t.Context()))
	require.Greater(t, w.create("other", ""), id)
}

// The stores have no copies, so the floor must wait until the scheduler has seen that none is missing.
func TestOldClusterWithoutACatalogRecoversWithItsFirstStore(t *testing.T) {
	w := newWorldBelowFloor(t, 1)
	w.loseScheduler()
	w.heartbeat(0)
	require.Zero(t, w.index().Revision)
	require.NotNil(t, duringAdoption(t.Context(), w.disk, w.keeper.current.Load()))
	require.True(t, w.keeper.MayBeUnused())

	w.settle()
	require.Empty(t, w.keeper.KeepsBound([]byte("m")))
	require.False(t, w.keeper.MayBeUnused())
	require.False(t, w.raised)
	w.raise()
	require.False(t, w.keeper.Lost())
	require.NotNil(t, w.stores[0].index)
}

func TestEmptyCatalogOutlastsItsScheduler(t *testing.T) {
	w := newWorld(t, 1)
	w.loseScheduler()
	w.heartbeat(0)
	require.False(t, w.keeper.MayBeUnused())
	w.settle()
	require.False(t, w.keeper.Adopting())
	require.Zero(t, w.index().Revision)
}

func TestFullCatalogStillRevokesAndDrops(t *testing.T) {
	w := newWorld(t, 1)
	change := func(edit func(*keyspace.Catalog)) error {
		_, err := w.keeper.Change(t.Context(), func(c *keyspace.Catalog) error { edit(c); return nil })
		return err
	}
	require.NoError(t, change(func(c *keyspace.Catalog) {
		c.Kind, c.Reservation, c.LastID = kind.Transactional, keyspace.Reserved, 1000
		for id := range c.LastID {
			c.Keyspaces = append(c.Keyspaces, keyspace.Keyspace{ID: id, Name: fmt.Sprint("k", id), State: keyspace.Enabled})
		}
		c.Access.Hold = []string{""}
		c.Access.Hold[0] = strings.Repeat("u", 960<<10-len(c.Encode()))
	}))
	_, err := w.begin(Spec{Name: "more"})
	require.ErrorContains(t, err, "is full")
	require.NoError(t, change(func(c *keyspace.Catalog) { c.Access.Enabled, c.Access.Revoked = true, []string{"ab"} }))
	w.disk.written = 0
	_, err = w.keeper.Drop(t.Context(), 7, false)
	require.NoError(t, err)
	require.Less(t, w.disk.written, 2000, "a change writes only its part")
	want := w.index().Catalog
	w.failOver()
	require.Equal(t, want, w.index().Catalog)
}

func TestFollowerSeesChanges(t *testing.T) {
	w, f := newWorld(t, 1), new(Follower)
	_, err := f.Index()
	require.ErrorIs(t, err, ErrUnknown)
	go f.Run(t.Context(), w.disk.Memory)
	for _, name := range []string{"a", "b"} {
		w.mustBegin(name, name)
		wait.Until(t, "the index has the keyspace", func() bool { x, err := f.Index(); return err == nil && x.Named(name) != nil })
	}
}

func TestUserSeesOnlyItsOwnGrants(t *testing.T) {
	grants := keyspace.Grants{"ann": keyspace.Read, "bob": keyspace.Write}
	c := &keyspace.Catalog{Keyspaces: []keyspace.Keyspace{{Grants: grants}}, Access: keyspace.Access{Enabled: true, Outside: grants, Hold: []string{"ann", "bob"}}}
	shown := string(VisibleTo(c, keyspace.Caller{User: "ann"}).Encode())
	require.Equal(t, 3, strings.Count(shown, "ann"))
	require.NotContains(t, shown, "bob")
	require.Len(t, grants, 2)
}

func TestMergeThatBeganBeforeACreationIsUndone(t *testing.T) {
	w, bound := newWorld(t, 1), mvcc.EncodeKey([]byte("v"))
	for _, at := range [][]byte{bound, mvcc.EncodeKey([]byte("w"))} {
		w.split(w.model.View(), [][]byte{at}, w.Now())
		w.settle()
	}
	require.True(t, w.merge(bound))
	w.create("vol", "v")
	w.runOne(&w.delayed)
	require.Empty(t, w.regionOf([]byte("v")).StartKey)
	w.settle()
	require.Equal(t, bound, w.regionOf([]byte("v")).StartKey)
}

// The lost scheduler has finished a drop, which only one store knows. The prefix may have new keys.
func TestLateAdoptionEndsTheDeletionsOfTheOlderCatalog(t *testing.T) {
	w := newWorld(t, 1)
	id := w.create("vol", "v")
	_, err := w.keeper.Drop(t.Context(), id, true)
	require.NoError(t, err)
	newer := w.index().Clone()
	newer.Revision, newer.WithID(id).State = newer.Revision+10, keyspace.Tombstone
	for range 4 { // a store confirms each of the two states with its second request
		for i := range w.stores {
			w.poll(i)
		}
		require.NoError(t, w.keeper.step())
	}
	require.Len(t, w.queue, 1, "the deletion has begun")
	require.NoError(t, w.keeper.takeOffer(t.Context(), newer))
	w.rows["v1"] = byV1
	w.settle()
	require.Contains(t, w.rows, "v1")
}
