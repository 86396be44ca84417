package backup

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func (s *site) tryIncrement(url string, o ChainOptions) (Added, error) {
	o.Options = s.options
	return CreateIncremental(s.t.Context(), s.address, url, o)
}

// increment requires that a run adds the layer with some number.
func (s *site) increment(url string, o ChainOptions, number int) Added {
	s.t.Helper()
	added, err := s.tryIncrement(url, o)
	require.NoError(s.t, err)
	require.Equal(s.t, number, added.Layer, "%q", s.notes)
	return added
}

func ofPrefix(prefix string) ChainOptions {
	return ChainOptions{CreateOptions: CreateOptions{Prefix: []byte(prefix), AllowEmpty: true}}
}

func (s *site) now() uint64 {
	now, err := s.conn.Now(s.t.Context())
	require.NoError(s.t, err)
	return uint64(now)
}

// destroy deletes the keys with a prefix, and their history.
func (s *site) destroy(prefix string) {
	wait.NoError(s.t, "the range is destroyed", func() error { return s.tryDestroy([]byte(prefix)) })
}

func (s *site) tryDestroy(prefix []byte) error {
	stores, err := s.conn.Scheduler.GetAllStores(s.t.Context())
	require.NoError(s.t, err)
	conn, err := grpc.NewClient(stores[0].Address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	require.NoError(s.t, err)
	defer conn.Close()
	request := &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: prefix, EndKey: base.PrefixEnd(prefix)}
	response, err := tikvpb.NewTikvClient(conn).UnsafeDestroyRange(s.t.Context(), request)
	if response.GetError() != "" {
		return errors.New(response.Error)
	}
	return err
}

// requireRestores restores the keys with a prefix to an unused one, and compares them.
func (s *site) requireRestores(url, prefix string, o RestoreOptions, want ...bulk.Row) Restored {
	s.t.Helper()
	to := fmt.Sprintf("z%d/", s.now())
	o.Prefix, o.ToPrefix = []byte(prefix), []byte(to+prefix)
	restored := s.mustRestore(url, o)
	s.requireRows(to, prefixed(to, want))
	return restored
}

func prefixed(prefix string, rows []bulk.Row) (result []bulk.Row) {
	for _, r := range rows {
		r.Key = append([]byte(prefix), r.Key...)
		result = append(result, r)
	}
	return result
}

func (s *site) requireOnlyHold(a Added) {
	s.t.Helper()
	holds, err := s.conn.Holds(s.t.Context())
	require.NoError(s.t, err)
	require.Equal(s.t, map[string]uint64{a.Hold: a.Timestamp}, holds)
}

func lastEntry(t *testing.T, url string) Entry {
	entries, err := List(t.Context(), url)
	require.NoError(t, err)
	return entries[len(entries)-1]
}

var chainSeed = flag.Uint64("chain-seed", 1, "seed of TestAChainRestoresEveryMoment")

func TestAChainRestoresEveryMoment(t *testing.T) {
	t.Parallel()
	s, dir, o, random := newSite(t, true), t.TempDir(), ofPrefix("k/"), rand.New(rand.NewPCG(*chainSeed, 0))
	var identities []string
	identities, o.Recipients = newKey(t)
	s.write(sample("k/secret", 600)...)
	s.split("k/secret00300")
	last := s.increment(dir, o, 0)
	states := map[uint64][]bulk.Row{last.Timestamp: s.rows("k/")}
	for number := 1; number <= 3; number++ {
		for range 2 {
			key := func() string { return fmt.Sprintf("k/secret%05d", random.IntN(700)) }
			s.write(append(sample(key(), random.IntN(400)), row(key(), key()), row("k/", key()), row("other", ""))...)
			s.remove(key())
			states[s.now()] = s.rows("k/")
		}
		last = s.increment(dir, o, number)
		s.requireOnlyHold(last)
	}
	for at, want := range states {
		require.Equal(t, at, s.requireRestores(dir, "k/", RestoreOptions{AtTimestamp: at, Identities: identities}, want...).Timestamp)
	}
	require.Equal(t, []Period{{last.Backup.Time, last.Time, last.Backup.Timestamp, last.Timestamp}}, lastEntry(t, dir).Restorable)
	require.Equal(t, 3, s.requireRestores(dir, "k/secret003", RestoreOptions{At: last.Time, Identities: identities}, s.rows("k/secret003")...).Layers)
	for _, at := range []time.Time{last.Time.Add(time.Millisecond), last.Backup.Time.Add(-time.Millisecond), time.Unix(-1, 0), time.Unix(1<<40, 0)} {
		_, err := s.restore(dir, RestoreOptions{At: at})
		require.ErrorIs(t, err, ErrNotRestorable, "%v", at)
	}
	requireFormat(t, dir, last.Backup, "3")
	for _, name := range filesOf(t, dir, last.Backup.ID) {
		data, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.NotRegexp(t, "secret|ay9zZWNy", string(data), "%s shows a key, perhaps in base64", name)
	}
}

func TestARangeDeletedBetweenLayersStaysDeleted(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a1", "full"), row("k/b", "neighbour"), row("k/n", "far"))
	s.split("k/m")
	s.increment(dir, o, 0)
	s.write(row("k/a2", "layer"))
	before, rows := s.increment(dir, o, 1), s.rows("k/")
	s.write(row("k/a3", "never copied"), row("k/n", "changed"))
	inGap := s.now()
	s.destroy("k/a")
	s.write(row("k/a4", "new"))
	s.Kill(1)
	s.Restart(1)
	s.increment(dir, o, 2)
	s.requireRestores(dir, "k/", RestoreOptions{}, row("k/a4", "new"), row("k/b", "neighbour"), row("k/n", "changed"))
	s.requireRestores(dir, "k/", RestoreOptions{At: before.Time}, rows...)
	s.requireRestores(dir, "k/n", RestoreOptions{AtTimestamp: inGap}, row("k/n", "changed"))
	_, err := s.restore(dir, RestoreOptions{AtTimestamp: inGap, ToPrefix: []byte("gap/")})
	require.ErrorIs(t, err, ErrNotRestorable)
	periods := lastEntry(t, dir).Restorable
	require.Len(t, periods, 2)
	require.Equal(t, before.Timestamp, periods[0].ToTimestamp)
	require.Greater(t, periods[1].FromTimestamp, inGap)

	var once sync.Once // after the run has chosen its end
	s.options.Progress = func(Progress) { once.Do(func() { s.destroy("k/b") }) }
	s.requireRestores(dir, "k/", RestoreOptions{AtTimestamp: s.increment(dir, o, 3).Timestamp}, row("k/a4", "new"), row("k/n", "changed"))
}

func TestTheHoldStaysAtTheLastDurableTime(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true, testcluster.GCLifeTime(time.Minute)), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"), row("k/b", "1"))
	first := s.increment(dir, o, 0)
	s.remove("k/a")
	s.Advance(2 * time.Hour)
	manifest := filepath.Join(dir, first.Backup.ID, layer.Name(1))
	require.NoError(t, os.Mkdir(manifest, 0o700)) // the run fails at its last write
	_, err := s.tryIncrement(dir, o)
	require.ErrorIs(t, err, errOtherWriter)
	require.LessOrEqual(t, uint64(s.RunGC()), first.Timestamp)
	holds, err := s.conn.Holds(t.Context())
	require.NoError(t, err)
	require.Equal(t, first.Timestamp, holds[first.Hold])

	require.NoError(t, os.Remove(manifest))
	s.write(row("k/b", "2"))
	s.requireOnlyHold(s.increment(dir, o, 1))
	require.Len(t, filesOf(t, dir, first.Backup.ID), 5, "the failed run's file is gone")
	s.requireRestores(dir, "k/", RestoreOptions{}, row("k/b", "2"))
}

func TestFailingRunsDoNotExtendTheHold(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	s.increment(dir, o, 0)
	s.Advance(DefaultChainHold - time.Hour)
	s.Kill(1)
	o.HoldFor = time.Nanosecond
	_, err := s.tryIncrement(dir, o)
	require.ErrorContains(t, err, "the stores have sent nothing")
	s.requireNote("is waiting for the stores")
	s.Restart(1)
	s.Advance(2 * time.Hour)
	s.RunGC()
	require.Zero(t, s.holds())
}

func TestWhenANewChainBegins(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	s.create(dir, o.CreateOptions)
	var last Added
	begins := func(why string) {
		t.Helper()
		s.notes = nil
		last = s.increment(dir, o, 0)
		s.requireNote(why)
		s.requireOnlyHold(last)
	}
	begins("has no chain")
	ids, err := Release(t.Context(), s.address, dir, ReleaseOptions{})
	require.NoError(t, err)
	require.Equal(t, []string{last.Backup.ID}, ids)
	require.Zero(t, s.holds())
	begins("has no hold")
	_, o.Recipients = newKey(t)
	_, err = Release(t.Context(), s.address, "", ReleaseOptions{ID: last.Backup.ID})
	require.NoError(t, err)
	begins("other recipients")
	s.requireNote("the times between the two chains cannot be restored")
	s.increment(dir, o, 1)
	s.increment(dir, o, 2)
	_, err = s.conn.Scheduler.UpdateServiceSafePoint(t.Context(), last.Hold, last.Timestamp, time.Hour)
	require.NoError(t, err)
	begins("older disks")
	require.NoError(t, os.WriteFile(filepath.Join(dir, last.Backup.ID, layer.Name(1)), nil, 0o600))
	begins("is unusable")
	o.FullEvery = time.Hour
	s.Advance(time.Hour)
	previous := last.Backup.ID
	begins("limit of its age")
	_, err = s.restore(dir, RestoreOptions{ID: previous, AtTimestamp: last.Timestamp})
	require.ErrorIs(t, err, ErrWrongKey, "the old chain has that time too")
	s.Advance(DefaultChainHold + time.Minute)
	s.RunGC()
	begins("has no hold")

	plain := s.create(dir, o.CreateOptions)
	_, err = Prune(t.Context(), dir, PruneOptions{Keep: 1})
	require.NoError(t, err)
	left, _ := filepath.Glob(filepath.Join(dir, "2*"))
	require.ElementsMatch(t, []string{filepath.Join(dir, last.Backup.ID), filepath.Join(dir, plain.ID)}, left, "a chain that may grow stays")
}

func TestAChainRefusesAnotherClusterAndAnEarlierTime(t *testing.T) {
	t.Parallel()
	s, other, dir := newSite(t, true), newSite(t, true), t.TempDir()
	_, err := s.tryIncrement(dir, ChainOptions{})
	require.ErrorIs(t, err, ErrWrongKind)
	s.write(row("a", "1"))
	other.write(row("a", "2"))
	first := s.increment(dir, ChainOptions{}, 0)
	_, err = other.tryIncrement(dir, ChainOptions{})
	require.ErrorContains(t, err, "belongs to cluster")
	other.increment(dir, ChainOptions{NewChain: true}, 0)

	b, err := bucket.Open(t.Context(), dir)
	require.NoError(t, err)
	d := folder{b, first.Backup.ID}
	m, err := d.manifest(t.Context())
	require.NoError(t, err)
	require.NoError(t, layer.NewWriter(d, m.origin(), nil, "").Commit(t.Context(), uint64(client.TimestampOf(first.Time.Add(time.Hour))), nil))
	_, err = s.tryIncrement(dir, ChainOptions{})
	require.ErrorContains(t, err, "time has gone back")
	s.requireOnlyHold(first)
}

func TestAContinuedRestoreKeepsItsTime(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/", ""))
	first := s.increment(dir, o, 0)
	s.write(sample("k/", 1000)...)
	s.increment(dir, o, 1)
	want, into := s.rows("k/"), RestoreOptions{ToPrefix: []byte("z/k/")}
	var stopping context.Context
	stopping, into.Options = s.stoppingAt("loading", 100<<10)
	_, err := Restore(stopping, s.address, dir, into)
	require.ErrorIs(t, err, context.Canceled)
	s.write(row("k/00999", "later"))
	s.increment(dir, o, 2)
	_, err = s.restore(dir, RestoreOptions{ToPrefix: into.ToPrefix, AtTimestamp: first.Timestamp})
	require.ErrorContains(t, err, "an unfinished restore of the time")
	s.mustRestore(dir, into)
	s.requireRows("z/", prefixed("z/", want))
	s.requireOnlyMemos()
}

func TestAChainFollowsTheKeyspaces(t *testing.T) {
	t.Parallel()
	s, to := newSite(t, true), newSite(t, true)
	dir, shopDir, prefixDir, shop := t.TempDir(), t.TempDir(), t.TempDir(), ChainOptions{CreateOptions: CreateOptions{Keyspace: "shop"}}
	s.write(row("a", "1"), row("v/1", "1"), row("w/1", "1"), row("xy", "1"))
	s.add("shop", "")
	s.add("volume", "v/")
	s.fill("shop", 2)
	all := func(number int) Added {
		s.increment(shopDir, shop, number)
		s.increment(prefixDir, ofPrefix("x"), number)
		return s.increment(dir, ChainOptions{}, number)
	}
	all(0)
	s.requireNote("raw keys of keyspaces have no history")
	s.add("new", "")
	s.add("wrapped", "w/")
	s.in("new", keyspace.Txn).write(row("n", "1"))
	s.in("shop", keyspace.Txn).write(row("t", "1"))
	early := s.now()
	s.in("new", keyspace.Txn).write(row("n", "2"))
	s.must(s.keyspaces().Disable(t.Context(), "new"))
	beforeDrop := all(1)
	s.dropNow("volume")
	s.increment(dir, ChainOptions{}, 2)

	_, err := to.restore(dir, RestoreOptions{})
	require.ErrorContains(t, err, "raw keys of keyspaces have no history")
	_, err = to.restore(dir, RestoreOptions{OldRawKeys: true, AtTimestamp: beforeDrop.Timestamp + 1})
	require.ErrorContains(t, err, `keyspace "volume" was deleted`)
	require.Equal(t, []string{"DEFAULT", "shop", "new", "wrapped"}, to.mustRestore(dir, RestoreOptions{OldRawKeys: true}).Keyspaces)
	require.Equal(t, keyspace.Disabled, to.catalog().Named("new").State)
	to.in("", keyspace.Txn).requireRows("", []bulk.Row{row("a", "1"), row("w/1", "1"), row("xy", "1")})
	to.in("shop", keyspace.Raw).requireRows("", rawSample("shop", 2))
	to.in("shop", keyspace.Txn).requireRows("", s.in("shop", keyspace.Txn).rows(""))

	into := keyspace.DefaultName
	to.mustRestore(dir, RestoreOptions{AtTimestamp: early, FromKeyspace: "new", Keyspace: into})
	to.mustRestore(dir, RestoreOptions{At: beforeDrop.Time, FromKeyspace: "volume", Keyspace: into, ToPrefix: []byte("v")})
	to.mustRestore(shopDir, RestoreOptions{Keyspace: into, Prefix: []byte("t"), OldRawKeys: true})
	to.mustRestore(prefixDir, RestoreOptions{Keyspace: into})
	to.in(into, keyspace.Txn).requireRows("", []bulk.Row{row("n", "1"), row("t", "1"), row("v1", "1"), row("xy", "1")})
}
