package backup

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestOtherRecipientsLeaveNoGap(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.KeyspaceOfKind("shop", "both")
	s.write(row("k/a", "first"))
	s.increment(dir, ChainOptions{}, 0)

	for _, job := range []func(ChainOptions){
		func(o ChainOptions) { s.increment(dir, o, 1) },
		func(o ChainOptions) {
			f := s.follow(dir, o)
			f.reach(s.now())
			f.stop()
		},
	} {
		old := lastEntry(t, dir)
		s.write(row("k/a", "between"))
		between := s.now()
		s.write(row("k/a", "last"))

		identities, recipients := newKey(t)
		job(ChainOptions{CreateOptions: CreateOptions{Recipients: recipients}})
		require.Equal(t, old.end()+1, lastEntry(t, dir).Timestamp)
		s.requireRestores(dir, "k/", RestoreOptions{Identities: identities, AtTimestamp: between}, row("k/a", "between"))
	}

	s.KeyspaceOfKind("later", "both")
	s.requireOnlyHold(s.increment(dir, ChainOptions{CreateOptions: CreateOptions{Unencrypted: true}}, 0))
	s.requireNote("a keyspace was created or dropped meanwhile")
}

func TestNoPlainBackupAppearsBesideEncryptedOnes(t *testing.T) {
	t.Parallel()
	ctx, s, dir := t.Context(), newSite(t, true), t.TempDir()
	s.write(row("k/a", "1"))
	_, recipients := newKey(t)
	s.increment(dir, ChainOptions{CreateOptions: CreateOptions{Recipients: recipients}}, 0)
	s.create(dir, CreateOptions{Unencrypted: true}) // the newest backup is plain, which permits no others

	plain := ChainOptions{CreateOptions: CreateOptions{Options: s.options}}
	_, err := Create(ctx, s.address, dir, plain.CreateOptions)
	require.ErrorContains(t, err, "has encrypted backups")
	_, err = CreateIncremental(ctx, s.address, dir, plain)
	require.ErrorContains(t, err, "has encrypted backups")
	require.ErrorContains(t, s.follow(dir, plain).awaitEnd(), "has encrypted backups")

	plain.Recipients, plain.Unencrypted = recipients, true
	_, err = Create(ctx, s.address, dir, plain.CreateOptions)
	require.ErrorContains(t, err, "cannot have recipients")
	require.Len(t, statesOf(t, dir), 2)
}

func TestAPrefixThatNoKeyHasIsNotBackedUp(t *testing.T) {
	t.Parallel()
	ctx, s, dir := t.Context(), newSite(t, true), t.TempDir()
	s.write(row("k/a", "1"))
	s.KeyspaceOfKind("shop", "transactional")

	for _, o := range []CreateOptions{{Prefix: []byte("other/")}, {Prefix: []byte("k/"), Keyspace: "shop"}} {
		o.Options = s.options
		_, err := Create(ctx, s.address, dir, o)
		require.ErrorIs(t, err, ErrNotFound)
		_, err = CreateIncremental(ctx, s.address, dir, ChainOptions{CreateOptions: o})
		require.ErrorIs(t, err, ErrNotFound)
	}
	require.Empty(t, statesOf(t, dir))

	// A job goes on after its last key was deleted.
	o := ChainOptions{CreateOptions: CreateOptions{Prefix: []byte("k/")}}
	s.increment(dir, o, 0)
	s.remove("k/a")
	s.increment(dir, o, 1)
	require.Zero(t, s.create(dir, CreateOptions{}).Keys)
}

func TestAChainCountsItsChanges(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.write(row("a", "1"))
	s.increment(dir, ChainOptions{}, 0)
	require.Nil(t, lastEntry(t, dir).Changes)

	s.write(row("b", "1"), row("c", "1"))
	s.increment(dir, ChainOptions{}, 1)
	s.remove("a")
	s.increment(dir, ChainOptions{}, 2)
	require.Equal(t, new(uint64(3)), lastEntry(t, dir).Changes)
}

func TestARestoredClusterReportsThatItHasNoBackup(t *testing.T) {
	t.Parallel()
	from, to, dir := newSite(t, true), newSite(t, true), t.TempDir()
	from.write(row("a", "1"))
	from.create(dir, CreateOptions{})
	to.mustRestore(dir, RestoreOptions{})

	to.WithAPI(func(ctx context.Context, api *admin.Client) error {
		_, findings, err := api.Findings(ctx)
		require.Contains(t, string(findings), `"no-backup"`)
		return err
	})
}
