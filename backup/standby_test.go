package backup

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// standbyRun is a call of FollowAsStandby on a machine of its own.
type standbyRun struct {
	site  *site
	stop  func()
	ended chan struct{}
	err   error

	mu    sync.Mutex
	notes strings.Builder
}

func (s *site) standBy(url string, o StandbyOptions) *standbyRun {
	ctx, cancel := context.WithCancel(s.t.Context())
	r := &standbyRun{site: s, ended: make(chan struct{})}
	r.stop = func() {
		cancel()
		<-r.ended
	}
	s.t.Cleanup(func() {
		r.stop()
		if s.t.Failed() {
			s.t.Logf("the follower has ended with %v, after these remarks:\n%s", r.err, &r.notes)
		}
	})

	o.StateDir = s.t.TempDir()
	o.Notify = func(text string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		fmt.Fprintln(&r.notes, text)
	}
	go func() {
		defer close(r.ended)
		r.err = FollowAsStandby(ctx, s.address, url, o)
	}()
	return r
}

func (r *standbyRun) awaitNote(text string) {
	r.site.t.Helper()
	wait.Until(r.site.t, "the follower says "+text, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return strings.Contains(r.notes.String(), text)
	})
}

func (s *site) role() *admin.Standby {
	role, err := s.conn.Role(s.t.Context())
	require.NoError(s.t, err)
	return role
}

// reach waits until a standby has reached a time of its source, and has no open step.
func (s *site) reach(at uint64) {
	s.t.Helper()
	wait.Until(s.t, "the standby reaches the time", func() bool {
		state := s.catalog().Standby
		return state.Reached.At >= at && !state.Next.IsSet()
	})
}

func (s *site) promote(url string, o PromoteOptions) (Promotion, error) {
	o.Options, o.ClockDifference = s.options, time.Millisecond
	return Promote(s.t.Context(), s.address, url, o)
}

func (s *site) mustPromote(url string, o PromoteOptions) Promotion {
	s.t.Helper()
	promotion, err := s.promote(url, o)
	require.NoError(s.t, err)
	return promotion
}

func (s *site) demote() {
	s.t.Helper()
	_, err := Demote(s.t.Context(), s.address, s.options)
	require.NoError(s.t, err)
}

// contents returns all transactional rows of a time, or of the present for 0, by keyspace and key. It
// leaves out the etcd keyspaces, whose rows a promotion changes.
func (s *site) contents(at uint64) map[string]string {
	s.t.Helper()
	all, catalog := make(map[string]string), s.catalog()
	for _, a := range area.OfCluster(catalog, true) {
		if !a.Transactional || a.V2 && catalog.WithID(a.ID).Etcd() {
			continue
		}
		for row, err := range s.conn.Keys(true).Rows(s.t.Context(), client.Timestamp(at), a.Start, a.End) {
			require.NoError(s.t, err)
			if a.V2 {
				row.Key = row.Key[len(a.Start):]
			}
			all[a.Keyspace+"/"+string(row.Key)] = fmt.Sprintf("%x until %d", row.Value, row.Deadline)
		}
	}
	return all
}

func (s *site) requireContentsOf(source *site, at uint64) {
	s.t.Helper()
	want, got := source.contents(at), s.contents(0)
	for key, value := range want {
		require.True(s.t, got[key] == value, "key %q has %.40q, and should have %.40q", key, got[key], value)
	}
	for key := range got {
		require.Contains(s.t, want, key)
	}
}

func (s *site) grant(user, name string) {
	s.t.Helper()
	s.must(accessadmin.New(s.api()).Grant(s.t.Context(), accessadmin.Request{
		Grants: []accessadmin.Grant{{User: user, Right: accessadmin.Write, Keyspace: name}},
	}))
}

// requireClosed checks that an application can neither read nor write a keyspace, or the keys outside.
func (s *site) requireClosed(name, why string) {
	s.t.Helper()
	app := s.in(name, keyspace.Txn).conn
	require.ErrorContains(s.t, app.Write(s.t.Context(), []bulk.Row{row("closed", "1")}), why)
	_, err := app.IsEmpty(s.t.Context(), nil, nil)
	require.ErrorContains(s.t, err, why)
}

func TestAStandbyFollowsKeysAndKeyspaces(t *testing.T) {
	t.Parallel()
	source, standby, dir := newSite(t, true), newSite(t, true), t.TempDir()
	source.write(sample("outside/", 600)...)
	for name, prefix := range map[string]string{"gone": "", "shop": "", "again": "", "files": "f/"} {
		source.add(name, prefix)
		source.in(name, keyspace.Txn).write(sample(name, 300)...)
	}
	source.dropNow("gone") // so the ids of the two clusters differ
	kube := source.addEtcd("kube")
	source.grant("shop", "shop")
	source.follow(dir, ChainOptions{}).reach(source.now())

	run := standby.standBy(dir, StandbyOptions{})
	standby.reach(source.now())
	standby.requireContentsOf(source, 0)
	standby.requireClosed("shop", "is a standby")
	standby.requireClosed("", "is a standby")
	require.Equal(t, keyspace.Write, standby.catalog().Named("shop").Grants["shop"])

	_, _, err := standby.keyspaces().Drop(t.Context(), "shop", keyspaceadmin.DropRequest{Now: true})
	require.ErrorContains(t, err, "change them at the source")
	_, err = standby.restore(dir, RestoreOptions{Prefix: []byte("outside/"), ToPrefix: []byte("copy/")})
	require.ErrorContains(t, err, "a standby")
	_, err = Create(t.Context(), standby.address, t.TempDir(), CreateOptions{Options: standby.options})
	require.ErrorIs(t, err, errStandby)

	source.dropNow("again")
	source.add("again", "")
	source.in("again", keyspace.Txn).write(row("new", "1"))
	source.dropNow("files")
	source.write(row("f/outside", "1"))
	source.remove("outside/00007")
	source.destroy("outside/001")
	source.in("shop", keyspace.Raw).write(row("raw", "1"))
	source.must(source.keyspaces().Disable(t.Context(), "again"))
	lease, err := kube.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 3600})
	require.NoError(t, err)
	copied := kube.put("k", "copied")

	run.awaitNote(`raw keys in the keyspace "shop"`)
	standby.reach(source.now())
	require.Equal(t, admin.RoleStandby, standby.role().Role)

	var preview Promotion
	result := standby.mustPromote("", PromoteOptions{Confirm: func(p Promotion) error {
		preview = p
		return nil
	}})
	require.Contains(t, strings.Join(preview.Warnings, "\n"), "raw keys")
	<-run.ended
	require.NoError(t, run.err)

	standby.requireContentsOf(source, result.Timestamp)
	require.Nil(t, standby.catalog().Named("files"))
	require.Equal(t, keyspace.Disabled, standby.catalog().Named("again").State)
	standby.in("shop", keyspace.Txn).write(row("after", "1"))

	promoted := standby.openEtcd("kube")
	promoted.requireKey("k", "copied", copied)
	require.Greater(t, promoted.put("k", "new"), kube.put("k", "lost"))
	left, err := promoted.LeaseTimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: lease.ID})
	require.NoError(t, err)
	require.GreaterOrEqual(t, left.TTL, int64(3598))

	require.True(t, standby.mustPromote("", PromoteOptions{}).Earlier)
}

func TestAServiceWaitsForItsCluster(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()

	silent := &site{t: t, address: Cluster{Endpoints: []string{listener.Addr().String()}, ConnectTimeout: 50 * time.Millisecond}}
	run := silent.standBy(t.TempDir(), StandbyOptions{Wait: true})
	run.awaitNote("waiting for the cluster")
	run.stop()
	require.ErrorIs(t, run.err, context.Canceled)
}

func TestAPlannedSwitchAndTheWayBack(t *testing.T) {
	t.Parallel()
	east, west, eastDir, westDir := newSite(t, true), newSite(t, true), t.TempDir(), t.TempDir()

	// Both sites run both services from the start, and the first to be used becomes the source.
	east.add(keyspace.DefaultName, "")
	west.add(keyspace.DefaultName, "")
	eastJob, westJob := east.follow(eastDir, ChainOptions{}), west.follow(westDir, ChainOptions{})
	first := eastJob.reach(east.now())
	westJob.reach(west.now())
	east.standBy(westDir, StandbyOptions{Wait: true}).awaitNote(errSourceUnused.Error())
	west.standBy(eastDir, StandbyOptions{Wait: true}).awaitNote(errSourceUnused.Error())

	east.add("shop", "")
	east.grant("shop", "shop")
	east.in("shop", keyspace.Txn).write(sample("order/", 500)...)
	west.reach(east.now())

	switchOver := func(from, to *site, key string) {
		from.in("shop", keyspace.Txn).write(row(key, "last"))
		from.demote()
		from.requireClosed("shop", "is demoted")

		require.True(t, to.mustPromote("", PromoteOptions{Planned: true}).Lossless)
		to.requireContentsOf(from, 0)
		require.Equal(t, keyspace.Write, to.catalog().Named("shop").Grants["shop"])
		to.in("shop", keyspace.Txn).write(row(key, "first"))
		from.requireClosed("shop", "is demoted")
	}

	switchOver(east, west, "there")
	west.add("new", "")
	west.in("new", keyspace.Txn).write(row("k", "v"))
	require.NoError(t, west.in("shop", keyspace.Txn).conn.KV.Update(t.Context(), func(tx *client.Tx) error {
		return tx.Delete([]byte("order/00003"))
	}))

	require.NoError(t, ReloadStandby(t.Context(), east.address))
	east.reach(west.now())
	switchOver(west, east, "back")

	// The old chain must not continue through the snapshots that east had as a standby.
	require.NotEqual(t, first.Backup.ID, eastJob.reach(east.now()).Backup.ID)
}
