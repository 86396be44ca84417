package backup

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// rewrite gives the key k a journal of several files, and closes the store. The key "last" is only in
// the journal, unless the machine is very slow. It returns a check of a restored copy.
func (e etcdSpace) rewrite() (check func(etcdSpace)) {
	var value string
	var revision int64
	for range 80 {
		random := make([]byte, 4<<10)
		_, _ = rand.Read(random)
		value = string(random)
		revision = e.put("k", value)
	}

	wait.Until(e.t, "the key's row has the last value", func() bool {
		stored, _, err := e.kv.Txn().Get(e.t.Context(), []byte{etcdrow.Key, 'k'})
		var created, modified int64
		etcdrow.Parse(stored, &created, &modified)
		return err == nil && modified == revision
	})
	last := e.put("last", "v")
	e.Close()

	return func(restored etcdSpace) {
		restored.requireKey("k", value, revision)
		restored.requireKey("last", "v", last)
	}
}

func TestARestoreLeavesOutTheFoldedJournal(t *testing.T) {
	t.Parallel()
	s, full, chain := newSite(t, true), t.TempDir(), t.TempDir()
	kube, o := s.addEtcd("kube"), CreateOptions{Keyspace: "kube"}
	s.increment(chain, ChainOptions{CreateOptions: o}, 0)
	check := kube.rewrite()
	s.increment(chain, ChainOptions{CreateOptions: o}, 1)
	backup := s.create(full, o)

	for name, dir := range map[string]string{"full": full, "chain": chain} {
		restored := s.mustRestore(dir, RestoreOptions{Keyspace: name})
		rows := s.in(name, keyspace.Txn)
		var written uint64
		for _, row := range rows.rows("") {
			written += uint64(row.Size())
		}
		require.Less(t, written, backup.Bytes/10, name)
		require.InDelta(t, written, restored.Bytes, 500, name)

		repairs, err := etcdstore.Repair(t.Context(), rows.conn.KV, etcdstore.RebuildOptions{DryRun: true})
		require.NoError(t, err)
		require.Equal(t, etcdstore.Repairs{Keys: 2}, repairs)
		check(s.openEtcd(name))
	}
}

// An earlier release loads the whole journal, as SkipVerify does.
func TestARestoreContinuesWithAPartOfTheFoldedJournal(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	check := s.addEtcd("kube").rewrite()
	s.create(dir, CreateOptions{Keyspace: "kube"})

	for skipFirst, loaded := range map[bool]uint64{true: 150 << 10, false: 1} {
		name := fmt.Sprint("copy-", skipFirst)
		ctx, o := s.stoppingAt("loading", loaded)
		_, err := Restore(ctx, s.address, dir, RestoreOptions{Options: o, Keyspace: name, SkipVerify: skipFirst})
		require.ErrorIs(t, err, context.Canceled)

		s.mustRestore(dir, RestoreOptions{Keyspace: name, SkipVerify: !skipFirst})
		check(s.openEtcd(name))
	}
}

func TestSkipVerifyContinuesARestoreWithoutTheFoldedJournal(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	check := s.addEtcd("kube").rewrite()
	s.create(dir, CreateOptions{Keyspace: "kube"})

	ctx, o := s.stoppingAt("checking", 0)
	_, err := Restore(ctx, s.address, dir, RestoreOptions{Options: o, Keyspace: "copy"})
	require.ErrorIs(t, err, context.Canceled)

	s.mustRestore(dir, RestoreOptions{Keyspace: "copy", SkipVerify: true})
	check(s.openEtcd("copy"))
}

func TestARestoreFindsAForeignRowInTheFoldedJournal(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	kube := s.addEtcd("kube")
	kube.rewrite()
	s.create(dir, CreateOptions{Keyspace: "kube"})
	journal := s.in("kube", keyspace.Txn).rows(string(etcdrow.Journal))

	ctx, o := s.stoppingAt("checking", 0)
	_, err := Restore(ctx, s.address, dir, RestoreOptions{Options: o, Keyspace: "copy"})
	require.ErrorIs(t, err, context.Canceled)

	s.in("copy", keyspace.Txn).write(bulk.Row{Key: journal[len(journal)/2].Key, Value: []byte("foreign")})
	_, err = s.restore(dir, RestoreOptions{Keyspace: "copy"})
	require.ErrorIs(t, err, ErrNotEmpty)
}

func TestARestoreRepairsKeysFromTheFoldedJournal(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	kube := s.addEtcd("kube")
	check := kube.rewrite()
	require.NoError(t, kube.kv.Update(t.Context(), func(tx *client.Tx) error { return tx.Delete([]byte{etcdrow.Key, 'k'}) }))
	s.create(dir, CreateOptions{Keyspace: "kube"})

	s.mustRestore(dir, RestoreOptions{Keyspace: "copy"})
	s.requireNote("keys taken from the journal: 1")
	check(s.openEtcd("copy"))
}

func TestEveryFileOfAnEtcdKeyspaceIsVerifiedFirst(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.addEtcd("kube").rewrite()
	files := filesOf(t, dir, s.create(dir, CreateOptions{Keyspace: "kube"}).ID)
	require.Greater(t, len(files), 5)

	for _, name := range files {
		path := filepath.Join(dir, name)
		stored, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, injuries["flipped"](path, stored))

		_, err = s.restore(dir, RestoreOptions{Keyspace: "copy"})
		var damaged *Damaged
		require.ErrorAs(t, err, &damaged, name)
		require.Equal(t, name, damaged.File)
		require.Nil(t, s.catalog().Named("copy"))
		require.NoError(t, os.WriteFile(path, stored, 0o600))
	}
}
