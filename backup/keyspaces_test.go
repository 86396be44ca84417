package backup

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/scheduler/health"
)

var manyKeyspaces = flag.Int("keyspaces", 0, "number of keyspaces in TestManyKeyspaces")

func (s *site) api() *admin.Client { return admin.NewClient("http://"+s.Endpoint(), s.conn.HTTP.Do) }

func (s *site) keyspaces() *keyspaceadmin.Client { return keyspaceadmin.New(s.api()) }

func (s *site) must(_, _ any, err error) {
	s.t.Helper()
	require.NoError(s.t, err)
}

// add creates a keyspace, which is one of API V2 with both kinds if the prefix is empty.
func (s *site) add(name, prefix string) {
	s.t.Helper()
	request := keyspaceadmin.CreateRequest{Name: name, Prefix: []byte(prefix), Raw: !s.conn.Transactional}
	if prefix == "" {
		request.Kind = keyspaceadmin.BothKinds
	}
	s.must(s.keyspaces().Create(s.t.Context(), request))
}

func (s *site) catalog() *keyspace.Catalog {
	c, err := s.conn.ReadCatalog(s.t.Context())
	require.NoError(s.t, err)
	return c
}

func (s *site) dropNow(name string) {
	s.must(s.keyspaces().Drop(s.t.Context(), name, keyspaceadmin.DropRequest{Now: true}))
	wait.Until(s.t, "the keyspace is dropped", func() bool { return s.catalog().Named(name) == nil })
}

// in returns the site as an application sees it that uses one mode of a keyspace, or API V1 for "".
func (s *site) in(name string, mode keyspace.Mode) *site {
	kv := client.New(client.Scheduler(s.conn.Scheduler), client.Options{Keyspace: name, NoWatch: true})
	s.t.Cleanup(func() { kv.Close() })
	return &site{t: s.t, conn: &remote.Connection{Cluster: bulk.Cluster{KV: kv, Transactional: mode == keyspace.Txn}}}
}

// fill gives both modes of a keyspace rows that differ from all others.
func (s *site) fill(name string, n int) {
	s.in(name, keyspace.Raw).write(rawSample(name, n)...)
	s.in(name, keyspace.Txn).write(sample(name+"/txn/", n)...)
}

func rawSample(name string, n int) []bulk.Row {
	rows := sample(name+"/raw/", n)
	rows[0].Expires = 4_000_000_000
	return rows
}

func (s *site) requireFilled(name, like string, n int) {
	s.t.Helper()
	s.in(name, keyspace.Raw).requireRows("", rawSample(like, n))
	s.in(name, keyspace.Txn).requireRows("", sample(like+"/txn/", n))
}

func (s *site) mustRestore(url string, o RestoreOptions) Restored {
	s.t.Helper()
	restored, err := s.restore(url, o)
	require.NoError(s.t, err)
	return restored
}

func (s *site) requireNote(text string) {
	s.t.Helper()
	require.Contains(s.t, strings.Join(s.notes, "\n"), text)
}

// requireFormat also verifies the backup.
func requireFormat(t *testing.T, dir string, i Info, format string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, i.ID, manifestName))
	require.NoError(t, err)
	require.Equal(t, format, strings.Fields(string(text))[2])
	_, err = Verify(t.Context(), dir, VerifyOptions{ID: i.ID})
	require.NoError(t, err)
}

func TestAWholeClusterComesBackWithItsKeyspaces(t *testing.T) {
	t.Parallel()
	ctx, from, to, dir := t.Context(), newSite(t, true), newSite(t, true), t.TempDir()
	from.add("shop", "")
	from.add("leaving", "")
	from.add("volume", "v/")
	v1 := slices.Concat(sample("a", 300), sample("r/", 2), sample("v/", 300), sample("z", 2))
	from.write(v1...)
	from.fill("shop", 1000)
	from.fill("leaving", 2)
	from.fill(keyspace.DefaultName, 2)
	from.must(from.keyspaces().SetQuota(ctx, "shop", keyspaceadmin.QuotaRequest{Bytes: new(uint64(1)), Requests: new(uint64(500))}))
	for _, name := range []string{"shop", "volume"} {
		from.must(from.keyspaces().SetHistory(ctx, name, keyspaceadmin.HistoryRequest{LifeTime: new("15m")}))
	}
	from.must(from.keyspaces().Drop(ctx, "leaving", keyspaceadmin.DropRequest{}))
	for _, name := range []string{"shop", keyspace.DefaultName} {
		require.NoError(t, remote.Configure(ctx, from.api(), new(keyspace.Keyspace), &keyspace.Keyspace{Name: name, Config: map[string]string{"owner": name}}))
	}
	from.must(accessadmin.New(from.api()).Revoke(ctx, accessadmin.Request{Serials: []string{"abc"}}))
	from.must(accessadmin.New(from.api()).Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{
		{User: "ann", Right: "write", Keyspace: "shop"}, {User: "bob", Right: "read", Outside: true}, {User: "ann", Right: "hold"},
	}}))
	info := from.create(dir, CreateOptions{})
	require.Equal(t, []string{"DEFAULT", "shop", "leaving", "volume"}, info.Keyspaces)
	requireFormat(t, dir, info, "2")

	to.add("neighbour", "") // takes the id of shop
	to.add("volume", "v/")  // lacks the history
	to.fill("neighbour", 2)
	stopping, o := to.stoppingAt("loading", 250<<10)
	_, err := Restore(stopping, to.address, dir, RestoreOptions{Options: o})
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, info.Keys, to.mustRestore(dir, RestoreOptions{}).Keys)
	to.requireNote("continuing the restore")
	to.requireNote(`"leaving" was waiting for its deletion`)

	before, after := from.catalog(), to.catalog()
	require.Equal(t, before.Access, after.Access)
	for _, k := range before.Keyspaces {
		got := after.Named(k.Name)
		require.Equal(t, []any{k.Prefix, k.State, k.Quota, k.Config, k.Grants}, []any{got.Prefix, got.State, got.Quota, got.Config, got.Grants})
		require.Zero(t, got.DropAt)
	}
	to.must(to.keyspaces().Enable(ctx, "leaving"))
	for name, n := range map[string]int{"shop": 1000, "leaving": 2, keyspace.DefaultName: 2, "neighbour": 2} {
		to.requireFilled(name, name, n)
	}
	to.in("", keyspace.Txn).requireRows("", v1)
	for _, r := range after.Named("shop").Ranges() {
		regions, err := to.conn.Regions(ctx, r.Start)
		require.NoError(t, err)
		require.Greater(t, len(regions), 1, "each mode is split beforehand")
	}

	for name, o := range map[string]RestoreOptions{"a": {FromKeyspace: "leaving"}, "b": {FromKeyspace: "volume"}, "c": {FromOutside: true}} {
		to.add(name, "")
		o.Keyspace = name
		to.mustRestore(dir, o)
	}
	to.requireFilled("a", "leaving", 2)
	to.in("b", keyspace.Txn).requireRows("", sample("", 300))
	to.in("c", keyspace.Txn).requireRows("", slices.Concat(sample("a", 300), sample("r/", 2), sample("z", 2)))
	require.EqualValues(t, 2, to.mustRestore(dir, RestoreOptions{Prefix: []byte("r"), ToPrefix: []byte("x")}).Keys, "a prefix selects no keys of API V2")
	info = from.create(dir, CreateOptions{Prefix: []byte("r")})
	require.EqualValues(t, 2, info.Keys)
	requireFormat(t, dir, info, "1")
}

func TestOneKeyspaceIsCopiedIntoAnother(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s, dir, other := newSite(t, true), t.TempDir(), t.TempDir()
	for name, prefix := range map[string]string{"shop": "", "copy": "", "used": "", "leaving": "", "volume": "v/"} {
		s.add(name, prefix)
	}
	s.fill("shop", 600)
	s.in("used", keyspace.Raw).write(row("mine", ""))
	s.must(s.keyspaces().Drop(t.Context(), "leaving", keyspaceadmin.DropRequest{}))
	s.interruptCreate(dir, CreateOptions{Keyspace: "shop"})
	info := s.create(dir, CreateOptions{Keyspace: "shop"})
	s.requireNote("continuing backup")
	requireFormat(t, dir, info, "2")
	var report health.Report
	_, err := s.api().Health(t.Context(), &report)
	require.NoError(t, err)
	require.Nil(t, report.Backups.Whole)
	require.Equal(t, info.ID, report.Backups.Partial.ID)

	for why, o := range map[string]RestoreOptions{
		`keyspace "shop" is not empty`:       {},
		`keyspace "used" is not empty`:       {Keyspace: "used"},
		`the cluster has no keyspace "typo"`: {Keyspace: "typo"},
		info.ID + ` has no keyspace "used"`:  {Keyspace: "copy", FromKeyspace: "used"},
		"would be deleted":                   {Keyspace: "leaving"},
		"takes only transactional keys":      {Keyspace: "volume"},
		"with its keyspace's prefix":         {Keyspace: "copy", ToPrefix: make([]byte, 8192-len("shop/raw/00000"))},
	} {
		_, err := s.restore(dir, o)
		require.ErrorContains(t, err, why)
	}
	for why, o := range map[string]CreateOptions{"has no keyspace": {Keyspace: "typo"}, "ranges of API V2": {Prefix: keyspace.Txn.Prefix(1)}} {
		o.Options = s.options
		_, err := Create(t.Context(), s.address, dir, o)
		require.ErrorContains(t, err, why)
	}

	s.create(dir, CreateOptions{Keyspace: "used"})
	removed, err := Prune(t.Context(), dir, PruneOptions{Keep: 1})
	require.NoError(t, err)
	require.Empty(t, removed)
	_, err = s.restore(dir, RestoreOptions{Keyspace: "copy"})
	require.ErrorContains(t, err, "different keyspaces")
	s.mustRestore(dir, RestoreOptions{Keyspace: "copy", FromKeyspace: "shop"})
	s.requireFilled("copy", "shop", 600)

	s.create(other, CreateOptions{Keyspace: "shop", Prefix: []byte("shop/txn/")})
	s.mustRestore(other, RestoreOptions{Keyspace: "volume", ToPrefix: []byte("new/")})
	s.requireRows("v/", sample("v/new/", 600))
}

func TestAClusterMovesIntoAKeyspace(t *testing.T) {
	skipIfShort(t)
	bothKinds(t, func(t *testing.T, transactional bool) {
		from, to, dir := newSite(t, transactional), newSite(t, true), t.TempDir()
		rows, mode := append(sample("k", 600), row("x\x00\x00\x01hash", "binary"), row("\xff", "last")), keyspace.Txn
		if !transactional {
			rows[7].Expires, mode = inAnHour(), keyspace.Raw
		}
		from.write(rows...)
		requireFormat(t, dir, from.create(dir, CreateOptions{}), "1")
		to.add("app", "")
		_, err := to.restore(dir, RestoreOptions{})
		require.ErrorContains(t, err, map[bool]string{true: "keeps for keyspaces", false: "the backup is raw"}[transactional])
		to.mustRestore(dir, RestoreOptions{Keyspace: "app"})
		to.in("app", mode).requireRows("", rows)
	})
}

func TestARawClusterKeepsItsPrefixKeyspaces(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	from, to, dir, rows := newSite(t, false), newSite(t, false), t.TempDir(), []bulk.Row{row("a", "1"), row("v/", "2"), row("w", "3"), row("\xff\xff", "4")}
	from.add("volume", "v/")
	from.write(rows...)
	from.create(dir, CreateOptions{})
	to.mustRestore(dir, RestoreOptions{})
	to.requireRows("", rows)
	require.Equal(t, "v/", string(to.catalog().Named("volume").Prefix))
}

// during calls do once, when the next job has come some way.
func (s *site) during(step string, bytes uint64, do func()) {
	do = sync.OnceFunc(do)
	s.options.Parallel, s.options.Progress = 1, func(p Progress) {
		if p.Step == step && p.Bytes >= bytes {
			do()
		}
	}
}

func TestKeyspacesComeAndGoDuringABackup(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.add("a", "")
	s.fill("a", 600)
	s.interruptCreate(dir, CreateOptions{})
	s.add("b", "")
	s.fill("b", 600)
	require.EqualValues(t, 2400, s.create(dir, CreateOptions{}).Keys)
	s.requireNote(`gained or lost the keyspace "b"`)

	s.during("copying", 100<<10, func() { s.dropNow("a"); s.add("c", "") })
	info := s.create(dir, CreateOptions{})
	require.Equal(t, []string{"DEFAULT", "b"}, info.Keyspaces)
	require.Equal(t, []string{"c", "a"}, info.OmittedKeyspaces)
	require.EqualValues(t, 1200, info.Keys)
	s.requireNote(`deleted while the backup ran, and so left out: keyspace "a"`)
	requireFormat(t, dir, info, "2")

	s.during("copying", 100<<10, func() { s.dropNow("b") })
	_, err := Create(t.Context(), s.address, dir, CreateOptions{Options: s.options, Keyspace: "b"})
	require.ErrorContains(t, err, `the drop of the keyspace "b"`)
	s.write(sample("v/", 600)...)
	s.during("copying", 1, func() { s.add("volume", "v/"); s.dropNow("volume") })
	require.Zero(t, s.create(t.TempDir(), CreateOptions{}).Keys)
	s.requireNote("starting the backup again")
	require.Equal(t, []State{Complete, Complete}, statesOf(t, dir))
	require.Zero(t, s.holds())

	s.during("checking", 0, func() { s.must(s.keyspaces().Drop(t.Context(), "c", keyspaceadmin.DropRequest{})) })
	_, err = s.restore(dir, RestoreOptions{FromKeyspace: "b", Keyspace: "c"})
	require.ErrorContains(t, err, "was dropped during the restore")
}

// The backups in testdata were written once. Every later release must restore them.
func TestReleasedBackupsOfKeyspacesAreRestored(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const dir = "testdata/format2"
	if *writeGolden {
		s := newSite(t, true)
		s.must(s.keyspaces().Create(t.Context(), keyspaceadmin.CreateRequest{Name: "shop", Kind: "both", Quota: keyspaceadmin.Quota{Bytes: 1 << 30}}))
		s.must(accessadmin.New(s.api()).Grant(t.Context(), accessadmin.Request{Grants: []accessadmin.Grant{{User: "ann", Right: "read", Keyspace: "shop"}}}))
		s.fill("shop", 1)
		s.create(dir, CreateOptions{Recipients: []string{goldenRecipient}})
		s.create(dir, CreateOptions{Keyspace: "shop"})
	}
	entries, err := List(t.Context(), dir)
	require.NoError(t, err)
	require.Len(t, entries, 2)
	s := newSite(t, true)
	if ahead := time.Until(entries[1].Time); ahead > 0 {
		s.Advance(ahead + time.Minute)
	}
	s.mustRestore(dir, RestoreOptions{ID: entries[0].ID, Identities: []string{goldenKey}})
	s.mustRestore(dir, RestoreOptions{ID: entries[1].ID, Keyspace: keyspace.DefaultName})
	s.requireFilled("shop", "shop", 1)
	s.requireFilled(keyspace.DefaultName, "shop", 1)
	k := s.catalog().Named("shop")
	require.EqualValues(t, 1<<30, k.Quota.Bytes)
	require.Equal(t, keyspace.Grants{"ann": keyspace.Read}, k.Grants)
}

func TestSpansCoverEveryKeyspace(t *testing.T) {
	c := &keyspace.Catalog{Kind: kind.Transactional, Reservation: keyspace.Reserved}
	for id := range uint32(1000) {
		c.Keyspaces = append(c.Keyspaces, keyspace.Keyspace{ID: id, Name: fmt.Sprint(id), State: keyspace.Enabled})
	}
	c.Keyspaces[1].State, c.Keyspaces[2].State = keyspace.Disabled, keyspace.Archived
	all := area.OfCluster(c, true)
	require.Len(t, all, 2*999+3)
	for i, s := range area.Divide(all, []area.Span{{}, {From: keyspace.Raw.Prefix(2)}, {From: keyspace.Txn.Prefix(7)}}, 32)[:len(all)] {
		require.Equal(t, area.Span{From: all[i].Start, Area: i}, s, "the scheduler need not know the bounds")
	}
	for _, of := range []area.List{all, area.OfKeyspace(c, c.WithID(255), nil)} {
		_, found := of.Find([]byte("r\x00\x01"))
		require.False(t, found, "this key is in the regions of keyspace 255, but has no prefix that a restore could replace")
	}
}

func TestAKeyspaceWithoutATombstoneIsNoticed(t *testing.T) {
	c := &keyspace.Catalog{LastID: 3, Keyspaces: []keyspace.Keyspace{{ID: 1}, {ID: 3}}}
	require.True(t, area.HasForgotten(c, 1))
	require.False(t, area.HasForgotten(c, 2))
}

func TestManyKeyspaces(t *testing.T) {
	if *manyKeyspaces == 0 {
		t.Skip("make campaign NAME=backup runs it")
	}
	from, dir, began := newSite(t, true), t.TempDir(), time.Now()
	lap := func(what string) {
		t.Logf("%s: %v", what, time.Since(began))
		began = time.Now()
	}
	require.NoError(t, Options{Parallel: keyspacesAtOnce}.each(t.Context(), *manyKeyspaces, func(ctx context.Context, i int) error {
		k, _, err := from.keyspaces().Create(ctx, keyspaceadmin.CreateRequest{Name: fmt.Sprint("k", i), Kind: "both", Quota: keyspaceadmin.Quota{Bytes: 1 << 30}})
		for _, m := range []keyspace.Mode{keyspace.Raw, keyspace.Txn} {
			if err == nil {
				err = from.conn.Keys(m == keyspace.Txn).Write(ctx, []bulk.Row{{Key: append(m.Prefix(k.ID), k.Name...)}})
			}
		}
		return err
	}))
	lap("creating")
	from.create(dir, CreateOptions{})
	lap("backup")
	from.Close()
	to := newSite(t, true)
	require.EqualValues(t, 2*(*manyKeyspaces), to.mustRestore(dir, RestoreOptions{}).Keys)
	lap("restore")
	for i := 0; i < *manyKeyspaces; i += 50 {
		name := fmt.Sprint("k", i)
		to.in(name, keyspace.Raw).requireRows("", []bulk.Row{row(name, "")})
	}
}
