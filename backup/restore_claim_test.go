package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// restoreAround restores on another machine, and calls do when a step begins.
func (s *site) restoreAround(url string, o RestoreOptions, step string, do func()) error {
	once := sync.OnceFunc(do)
	o.StateDir, o.Progress = s.t.TempDir(), func(p Progress) {
		if p.Step == step {
			once()
		}
	}
	_, err := Restore(s.t.Context(), s.address, url, o)
	return err
}

// changes returns the ways in which an application can change a key.
func (s *site) changes() map[string]func(key []byte) error {
	ctx, kv := s.t.Context(), s.Client()
	if s.conn.Transactional {
		return map[string]func([]byte) error{
			"put":    func(key []byte) error { return kv.Update(ctx, func(tx *client.Tx) error { return tx.Put(key, key) }) },
			"delete": func(key []byte) error { return kv.Update(ctx, func(tx *client.Tx) error { return tx.Delete(key) }) },
			"range":  s.tryDestroy,
		}
	}
	return map[string]func([]byte) error{
		"put":    func(key []byte) error { return kv.Put(ctx, key, key) },
		"delete": func(key []byte) error { return kv.Delete(ctx, key) },
		"range":  func(key []byte) error { return kv.DeleteRange(ctx, key, keyspace.PrefixRange(key).End) },
	}
}

// claim claims a prefix, as a restore does.
func (s *site) claim(ctx context.Context, prefix string) *bulk.Claim {
	claim, err := s.conn.ClaimOn(ctx, 1, []area.Area{{Range: keyspace.PrefixRange([]byte(prefix))}})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { claim.Close(ctx, true) })
	_, err = claim.Acquire(ctx, func() {})
	require.NoError(s.t, err)
	return claim
}

// bypassClaims lets the next writes pass unnoticed, as on a store that has missed the claims of the
// unfinished restores.
func (s *site) bypassClaims() {
	journals, err := filepath.Glob(filepath.Join(s.options.StateDir, "restore-*[0-9a-f]"))
	require.NoError(s.t, err)
	for _, path := range journals {
		text, err := os.ReadFile(path)
		require.NoError(s.t, err)
		var first restoreRecord
		require.NoError(s.t, json.NewDecoder(bytes.NewReader(text)).Decode(&first))

		claim, err := s.conn.ClaimOn(s.t.Context(), first.Claim, nil)
		require.NoError(s.t, err)
		claim.Close(s.t.Context(), false)
	}
}

func TestNobodyElseWritesDuringARestore(t *testing.T) {
	bothKinds(t, func(t *testing.T, transactional bool) {
		s, dir, o := newSite(t, transactional), t.TempDir(), RestoreOptions{ToPrefix: []byte("r/")}
		s.write(sample("k/", 10)...)
		s.create(dir, CreateOptions{Prefix: []byte("k/")})

		require.NoError(t, s.restoreAround(dir, o, "loading", func() {
			for name, change := range s.changes() {
				assert.ErrorContains(t, change([]byte("r/00009")), "restore in progress", name)
				assert.NoError(t, change([]byte("r0")), name)
			}

			for _, prefix := range []string{"r/", "r/inside/"} {
				_, err := s.restore(dir, RestoreOptions{ToPrefix: []byte(prefix)})
				assert.ErrorContains(t, err, "another restore is loading")
			}
			s.mustRestore(dir, RestoreOptions{ToPrefix: []byte("beside/")})
		}))
		s.requireRows("r/", sample("r/", 10))

		s.remove("r/00009")
		_, err := s.restore(dir, o)
		require.ErrorIs(t, err, ErrNotEmpty, "the rejected restore has nothing to continue")
	})
}

func TestAWriteDuringTheVerificationStays(t *testing.T) {
	t.Parallel()
	s, dir, mine := newSite(t, true), t.TempDir(), row("r/k", "mine")
	s.write(row("a", "1"))
	s.increment(dir, ChainOptions{}, 0)
	s.write(row("k", "old"))
	s.increment(dir, ChainOptions{}, 1)

	err := s.restoreAround(dir, RestoreOptions{ToPrefix: []byte("r/")}, "verifying", func() { s.write(mine) })
	require.ErrorContains(t, err, "nothing was restored")
	s.requireRows("r/", []bulk.Row{mine})
}

func TestAContinuedRestoreBringsNothingBack(t *testing.T) {
	bothKinds(t, func(t *testing.T, transactional bool) {
		s, dir := newSite(t, transactional), t.TempDir()
		s.write(sample("k/", 800)...)
		s.create(dir, CreateOptions{Prefix: []byte("k/")})
		interrupt := func(prefix string) {
			ctx, o := s.stoppingAt("loading", 1)
			_, err := Restore(ctx, s.address, dir, RestoreOptions{Options: o, ToPrefix: []byte(prefix)})
			require.ErrorIs(t, err, context.Canceled)
		}

		interrupt("untouched/")
		var changed []string
		for name, change := range s.changes() {
			for _, key := range []string{"00001", "00799"} { // only the first is loaded
				prefix := name + key + "/"
				interrupt(prefix)
				require.NoError(t, change([]byte(prefix+key)))
				changed = append(changed, prefix)
			}
		}
		s.Kill(1)
		s.Restart(1)

		for _, prefix := range changed {
			before := s.rows(prefix)
			_, err := s.restore(dir, RestoreOptions{ToPrefix: []byte(prefix)})
			require.ErrorIs(t, err, ErrNotEmpty, prefix)
			s.requireRows(prefix, before)
		}
		s.mustRestore(dir, RestoreOptions{ToPrefix: []byte("untouched/")})
		require.NotContains(t, fmt.Sprint(s.notes), "warning")

		require.NoError(t, s.changes()["range"]([]byte(changed[0])))
		s.mustRestore(dir, RestoreOptions{ToPrefix: []byte(changed[0])})
	})
}

func TestALateBatchOfAKilledRunIsNotForeign(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, false), t.TempDir(), RestoreOptions{ToPrefix: []byte("r/")}
	s.write(row("k", "v"))
	s.create(dir, CreateOptions{})

	var ctx context.Context
	ctx, o.Options = s.stoppingAt("splitting", 0)
	_, err := Restore(ctx, s.address, dir, o)
	require.ErrorIs(t, err, context.Canceled)

	s.bypassClaims()
	s.options.Progress = func(p Progress) {
		if p.Step == "verifying" && p.Bytes == 0 {
			s.write(row("r/k", "v"))
		}
	}
	s.mustRestore(dir, o)
}

func TestARestoreOutlastsTheRestartOfAStore(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, false), t.TempDir()
	s.write(row("k", "v"))
	s.create(dir, CreateOptions{})
	require.NoError(t, s.restoreAround(dir, RestoreOptions{ToPrefix: []byte("r/")}, "loading", func() {
		s.Kill(1)
		s.Restart(1)
	}))
}

func TestTheClaimOfADeadMachineExpires(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, false), t.TempDir()
	s.write(row("k", "v"))
	s.create(dir, CreateOptions{})

	ctx, die := context.WithCancel(t.Context())
	dead := s.claim(ctx, "r/")
	die()
	s.mustRestore(dir, RestoreOptions{ToPrefix: []byte("r/")})
	s.requireNote("waiting to see whether it still runs")
	require.ErrorIs(t, dead.Renew(t.Context(), nil), bulk.ErrDisturbed)
}

// A store that has missed the claim may have accepted such a key.
func TestABatchReplacesNoKey(t *testing.T) {
	bothKinds(t, func(t *testing.T, transactional bool) {
		s := newSite(t, transactional)
		s.write(row("b", "mine"))
		r := restoration{cluster: s.conn, claim: s.claim(t.Context(), "")}
		write := func(rows ...bulk.Row) error {
			return r.write(t.Context(), batch{section: &section{transactional: transactional}, rows: rows})
		}

		require.ErrorIs(t, write(row("a", "1"), row("b", "old")), bulk.ErrDisturbed)
		want := []bulk.Row{row("a", "1"), row("b", "mine"), row("c", "3")}
		require.NoError(t, write(want...))

		if !transactional { // the key may also arrive between the read and the write
			want = append(want, row("d", "4"))
			require.NoError(t, r.claim.Do(t.Context(), func(ctx context.Context) error {
				return s.conn.Write(ctx, []bulk.Row{row("b", "old"), row("d", "4")})
			}))
		}
		s.requireRows("", want)
	})
}

func TestTwoLoadsOfAnEtcdKeyspaceExcludeEachOther(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), RestoreOptions{Keyspace: "copy"}
	revision := s.addEtcd("kube").put("k", "v")
	s.create(dir, CreateOptions{Keyspace: "kube"})

	require.NoError(t, s.restoreAround(dir, o, "loading", func() {
		_, err := s.restore(dir, o)
		assert.ErrorContains(t, err, "another restore is loading")
		_, err = etcdstore.BeginImport(t.Context(), s.in("copy", keyspace.Txn).conn.KV)
		assert.ErrorContains(t, err, "a restore into the keyspace")
	}))
	s.openEtcd("copy").requireKey("k", "v", revision)
}

func TestNoExpiryDetachesKeysFromTheirLeases(t *testing.T) {
	t.Parallel()
	ctx, s, dir := t.Context(), newSite(t, true), t.TempDir()
	revisions := make(map[string]int64)
	attach := func(e etcdSpace, lease int64, key string) {
		_, err := e.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: lease, TTL: 3600})
		require.NoError(t, err)
		put, err := e.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte("v"), Lease: lease})
		require.NoError(t, err)
		revisions[key] = put.Header.Revision
	}

	const leases = 4
	kube := s.addEtcd("kube")
	for i := range 5 { // they fill one transaction, so the later keys need another
		kube.put(fmt.Sprint("key 1/", i), string(make([]byte, 1<<20)))
	}
	for lease := int64(1); lease < leases; lease++ {
		attach(kube, lease, fmt.Sprint("key ", lease))
	}
	wait.Until(t, "some keys are folded", func() bool { return kube.Stats().Folds > 0 })
	attach(kube, leases, "only in the journal")
	kube.Close()
	s.create(dir, CreateOptions{Keyspace: "kube"})

	s.mustRestore(dir, RestoreOptions{Keyspace: "copy", NoExpiry: true})
	restored := s.openEtcd("copy")
	leaseOf := func(key string) int64 {
		response, err := restored.Range(ctx, &pb.RangeRequest{Key: []byte(key)})
		require.NoError(t, err)
		return response.Kvs[0].Lease
	}
	for lease := int64(1); lease <= leases; lease++ {
		_, err := restored.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease})
		require.NoError(t, err)
	}
	for key, revision := range revisions {
		restored.requireKey(key, "v", revision)
		require.Zero(t, leaseOf(key))
	}

	// A continued restore repeats the step, possibly after clients have begun to use the keyspace.
	attach(restored, 1, "new")
	require.NoError(t, etcdstore.DetachLeases(ctx, restored.kv))
	restored = s.openEtcd("copy")
	require.EqualValues(t, 1, leaseOf("new"))
}
