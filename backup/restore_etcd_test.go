package backup

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// etcdSpace is an etcd keyspace with an open store, as in a gateway that keeps running.
type etcdSpace struct {
	*etcdstore.Store
	t  *testing.T
	kv *client.Client
}

func (s *site) markEtcd(name string) {
	s.must(s.keyspaces().Create(s.t.Context(), keyspaceadmin.CreateRequest{
		Name: name, Kind: string(kind.Transactional), Config: map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd},
	}))
}

func (s *site) addEtcd(name string) etcdSpace {
	s.markEtcd(name)
	require.NoError(s.t, etcdstore.Create(s.t.Context(), s.in(name, keyspace.Txn).conn.KV))
	return s.openEtcd(name)
}

func (s *site) openEtcd(name string) etcdSpace {
	kv := s.in(name, keyspace.Txn).conn.KV
	e := etcdSpace{etcdstore.Open(etcdstore.Options{Client: kv}), s.t, kv}
	s.t.Cleanup(e.Close)
	return e
}

func (e etcdSpace) put(key, value string) (revision int64) {
	e.t.Helper()
	response, err := e.Put(e.t.Context(), &pb.PutRequest{Key: []byte(key), Value: []byte(value)})
	require.NoError(e.t, err)
	return response.Header.Revision
}

func (e etcdSpace) requireKey(key, value string, revision int64) {
	e.t.Helper()
	response, err := e.Range(e.t.Context(), &pb.RangeRequest{Key: []byte(key)})
	require.NoError(e.t, err)
	require.Len(e.t, response.Kvs, 1)
	require.Equal(e.t, value, string(response.Kvs[0].Value))
	require.Equal(e.t, revision, response.Kvs[0].ModRevision)
}

func TestAnEtcdKeyspaceIsRestoredToAnyMoment(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ChainOptions{CreateOptions: CreateOptions{Keyspace: "kube"}}
	kube := s.addEtcd("kube")
	s.increment(dir, o, 0)
	good, at := kube.put("k", "good"), s.now()
	newest := kube.put("k", "bad")
	s.increment(dir, o, 1)

	s.addEtcd("unused")
	for name, to := range map[string]*site{"unused": s, "missing": newSite(t, true)} {
		revision := to.mustRestore(dir, RestoreOptions{Keyspace: name, AtTimestamp: at}).EtcdRevisions[name]
		require.Greater(t, revision, newest)

		restored := to.openEtcd(name)
		restored.requireKey("k", "good", good)
		_, _, err := restored.Events(t.Context(), newest)
		require.ErrorIs(t, err, rpctypes.ErrGRPCCompacted)
		newest = restored.put("k", "later")
	}
}

// setVersion gives the folded position and the entries, which must each have one part, the version
// of an earlier release.
func (e etcdSpace) setVersion(version byte) {
	require.NoError(e.t, e.kv.Update(e.t.Context(), func(tx *client.Tx) error {
		for row, err := range tx.Range(e.t.Context(), client.Scan{}) {
			require.NoError(e.t, err)
			value := bytes.Clone(row.Value)
			switch {
			case row.Key[0] == etcdrow.Journal:
				entry, _ := etcdrow.Parse(value, new(int64))
				entry[0] = version
			case bytes.Equal(row.Key, []byte{etcdrow.Fold}):
				value[0] = version
			default:
				continue
			}
			require.NoError(e.t, tx.Put(row.Key, value))
		}
		return nil
	}))
}

func TestAnEtcdKeyspaceOfAnyVersionIsRestored(t *testing.T) {
	t.Parallel()
	s := newSite(t, true)
	for version := byte(etcdrow.FirstVersion); version <= etcdrow.NewestVersion; version++ {
		name, dir := fmt.Sprint("version", version), t.TempDir()
		kube := s.addEtcd(name)
		revision := kube.put("k", "v")
		kube.Close()
		kube.setVersion(version)
		s.increment(dir, ChainOptions{CreateOptions: CreateOptions{Keyspace: name}}, 0)

		s.mustRestore(dir, RestoreOptions{Keyspace: name + "-copy"})
		restored := s.openEtcd(name + "-copy")
		restored.requireKey("k", "v", revision)
		restored.requireKey("later", "v", restored.put("later", "v"))
	}
}

// The entry of a large deletion names a snapshot, which the restored keyspace does not have.
func TestAnEtcdKeyspaceIsRestoredAroundALargeDeletion(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ChainOptions{CreateOptions: CreateOptions{Keyspace: "kube"}}
	kube, value := s.addEtcd("kube"), strings.Repeat("v", 1<<20)
	s.increment(dir, o, 0)

	kube.put("a", value)
	last, before := kube.put("b", value), s.now()
	deleted, err := kube.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("a"), RangeEnd: []byte("c")})
	require.NoError(t, err)
	after := s.now()
	s.increment(dir, o, 1)

	to := newSite(t, true)
	to.mustRestore(dir, RestoreOptions{Keyspace: "before", AtTimestamp: before})
	to.openEtcd("before").requireKey("b", value, last)

	to.mustRestore(dir, RestoreOptions{Keyspace: "after", AtTimestamp: after})
	restored := to.openEtcd("after")
	left, err := restored.Range(t.Context(), &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("c")})
	require.NoError(t, err)
	require.Empty(t, left.Kvs)
	_, _, err = restored.Events(t.Context(), deleted.Header.Revision)
	require.ErrorIs(t, err, rpctypes.ErrGRPCCompacted)
}

func TestEtcdKeyspacesAreNeitherMixedNorDivided(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	kube, unused := s.addEtcd("kube"), s.addEtcd("unused")
	s.addOfKind("plain", kind.Transactional)
	revision := kube.put("k", "v")
	s.create(dir, CreateOptions{})

	for _, c := range []struct {
		RestoreOptions
		want string
	}{
		{RestoreOptions{Keyspace: "kube"}, "has been written to"},
		{RestoreOptions{FromKeyspace: "kube", Keyspace: "absent", Prefix: []byte("k")}, "the backup's keyspace is"},
		{RestoreOptions{FromKeyspace: "kube", Keyspace: "plain"}, `keyspace "plain" is not`},
		{RestoreOptions{FromKeyspace: "plain", Keyspace: "unused"}, "the backup's keys are not"},
		{RestoreOptions{FromOutside: true, Keyspace: "kube", ToPrefix: []byte("a")}, "the backup's keys are not"},
		{RestoreOptions{FromKeyspace: "kube", Keyspace: "unused", Prefix: []byte("k")}, "only be restored whole"},
		{RestoreOptions{Keyspace: "kube", ToPrefix: []byte("old/")}, "only be restored whole"},
		{RestoreOptions{}, "has been written to"},
	} {
		_, err := s.restore(dir, c.RestoreOptions)
		require.ErrorContains(t, err, c.want)
	}
	kube.requireKey("k", "v", revision)
	require.Nil(t, s.catalog().Named("absent"))
	unused.put("still", "served")

	_, err := Create(t.Context(), s.address, dir, CreateOptions{Options: s.options, Keyspace: "kube", Prefix: []byte("k")})
	require.ErrorContains(t, err, "only be backed up whole")

	// A restore sets configurations through this route.
	for name, api := range map[string]any{"kube": nil, "unused": "other", "plain": "etcd"} {
		change := map[string]any{"config": map[string]any{"api": api}}
		_, err := s.api().Do(t.Context(), http.MethodPatch, "/pd/api/v2/keyspaces/"+name+"/config", change, nil)
		require.ErrorContains(t, err, "cannot be added or removed")
	}
}

func TestAnEtcdKeyspaceWithAGapIsNotServed(t *testing.T) {
	t.Parallel()
	from, to, dir := newSite(t, true), newSite(t, true), t.TempDir()
	from.addEtcd("kube").put("k", "v")
	from.increment(dir, ChainOptions{}, 0)
	at := from.now()
	from.dropNow("kube")
	from.increment(dir, ChainOptions{}, 1)

	kube := to.addEtcd("kube")
	_, err := to.restore(dir, RestoreOptions{AtTimestamp: at, AllowGaps: true, Keyspace: "kube"})
	require.ErrorContains(t, err, "must be whole")

	require.Empty(t, to.mustRestore(dir, RestoreOptions{AtTimestamp: at, AllowGaps: true}).EtcdRevisions)
	to.requireNote(`gateways will not serve keyspace "kube"`)
	_, err = kube.Sync(t.Context())
	require.Error(t, err)
}

func TestARestoreWithEtcdKeyspacesContinues(t *testing.T) {
	t.Parallel()
	from, to, dir := newSite(t, true), newSite(t, true), t.TempDir()
	from.addEtcd("kube").put("k", "old")
	revision := from.addEtcd("off").put("k", "v")
	from.must(from.keyspaces().Disable(t.Context(), "off"))
	from.markEtcd("unfinished")
	from.addOfKind("plain", kind.Transactional)
	from.in("plain", keyspace.Txn).write(sample("k", 1000)...)
	from.create(dir, CreateOptions{})

	interrupt := func(step string, bytes uint64) {
		ctx, o := to.stoppingAt(step, bytes)
		_, err := Restore(ctx, to.address, dir, RestoreOptions{Options: o})
		require.ErrorIs(t, err, context.Canceled)
	}

	// Nobody can open a keyspace before the load has ended.
	interrupt("loading", 100<<10)
	kube := to.openEtcd("kube")
	_, err := etcdstore.Restart(t.Context(), kube.kv)
	require.True(t, etcdstore.IsIncomplete(err), "%v", err)
	require.Error(t, etcdstore.Create(t.Context(), kube.kv))

	// A run may end after it has opened one. The next keeps what clients have written since.
	interrupt("restarting histories", 0)
	_, err = etcdstore.Restart(t.Context(), kube.kv)
	require.NoError(t, err)
	written := kube.put("k", "new")
	wait.Until(t, "the rows have changed", func() bool { return kube.Stats().Folds > 0 })

	require.Len(t, to.mustRestore(dir, RestoreOptions{}).EtcdRevisions, 2)
	to.requireNote(`gateways will not serve keyspace "unfinished"`)
	to.requireOnlyMemos()
	require.True(t, to.catalog().Named("kube").Etcd())
	to.openEtcd("kube").requireKey("k", "new", written)

	require.Equal(t, keyspace.Disabled, to.catalog().Named("off").State)
	to.must(to.keyspaces().Enable(t.Context(), "off"))
	to.openEtcd("off").requireKey("k", "v", revision)
}

func TestNobodyInitializesAnEtcdKeyspaceDuringItsRestore(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	revision := s.addEtcd("kube").put("k", "v")
	s.create(dir, CreateOptions{Keyspace: "kube"})

	s.addEtcd("unused")
	for _, name := range []string{"unused", "missing"} {
		ctx, o := s.stoppingAt("splitting", 0)
		_, err := Restore(ctx, s.address, dir, RestoreOptions{Options: o, Keyspace: name})
		require.ErrorIs(t, err, context.Canceled)

		target := s.openEtcd(name)
		require.ErrorContains(t, etcdstore.Create(t.Context(), target.kv), "a restore into the keyspace")
		s.mustRestore(dir, RestoreOptions{Keyspace: name})
		s.openEtcd(name).requireKey("k", "v", revision)
	}
}

func TestAContinuedRestoreReservesTheEtcdKeyspacesThatItCreates(t *testing.T) {
	t.Parallel()
	from, to, dir := newSite(t, true), newSite(t, true), t.TempDir()
	revision := from.addEtcd("kube").put("k", "v")
	from.write(row("outside", "v"))

	// The backup itself has the placeholder of another restore.
	from.markEtcd("reserved")
	require.NoError(t, etcdstore.Vacate(t.Context(), from.in("reserved", keyspace.Txn).conn.KV))
	from.create(dir, CreateOptions{})

	interrupt := func(step string) {
		ctx, o := to.stoppingAt(step, 0)
		_, err := Restore(ctx, to.address, dir, RestoreOptions{Options: o})
		require.ErrorIs(t, err, context.Canceled)
	}
	interrupt("checking")
	to.dropNow("kube")
	wait.Until(t, "the keyspace is gone", func() bool { return to.catalog().Named("kube") == nil })
	interrupt("loading")
	to.requireNote("continuing the restore")
	require.Error(t, etcdstore.Create(t.Context(), to.in("kube", keyspace.Txn).conn.KV))

	to.mustRestore(dir, RestoreOptions{})
	to.requireNote(`gateways will not serve keyspace "reserved"`)
	to.openEtcd("kube").requireKey("k", "v", revision)
}

func TestARestoreOfADroppedKeyspaceAdvisesAnEarlierTime(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.addEtcd("kube").put("k", "v")
	s.increment(dir, ChainOptions{}, 0)
	at := s.now()
	s.increment(dir, ChainOptions{}, 1)
	s.dropNow("kube")
	s.increment(dir, ChainOptions{}, 2)

	_, err := s.restore(dir, RestoreOptions{Keyspace: "kube"})
	require.ErrorIs(t, err, ErrNotFound)
	var advised interface{ Advice() string }
	require.ErrorAs(t, err, &advised)
	require.Contains(t, advised.Advice(), "--at with a time before the drop")
	s.mustRestore(dir, RestoreOptions{FromKeyspace: "kube", Keyspace: "old", AtTimestamp: at})
}

func TestRestoredEtcdLeasesExpire(t *testing.T) {
	t.Parallel()
	ctx, s, dir := t.Context(), newSite(t, true), t.TempDir()
	kube := s.addEtcd("kube")
	putLeased := func(key string) (id int64) {
		wait.NoError(t, "a put within the lease's time", func() error {
			lease, err := kube.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 3})
			require.NoError(t, err)
			id = lease.ID
			_, err = kube.Put(ctx, &pb.PutRequest{Key: []byte(key), Lease: id})
			return err
		})
		return id
	}
	readAll := func(e etcdSpace, revision int64) *pb.RangeResponse {
		response, err := e.Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision})
		require.NoError(t, err)
		return response
	}

	putLeased("expired")
	wait.Until(t, "the first key has expired", func() bool { return readAll(kube, 0).Count == 0 })
	lease := putLeased("held")
	kube.Close() // so that the lease outlasts a slow backup
	s.create(dir, CreateOptions{Keyspace: "kube"})

	revision := s.mustRestore(dir, RestoreOptions{Keyspace: "copy"}).EtcdRevisions["copy"]
	restored := s.openEtcd("copy")
	keys := readAll(restored, revision).Kvs
	require.Len(t, keys, 1)
	require.Equal(t, "held", string(keys[0].Key))
	require.Equal(t, lease, keys[0].Lease)
	wait.Until(t, "the restored key has expired", func() bool { return readAll(restored, 0).Count == 0 })
}
