package backup

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/s3test"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/testcluster"
)

// Both jobs are interrupted once in the raw keys and once in the transactional ones.
func TestKeyspacesOfSeveralStoresPassThroughS3(t *testing.T) {
	skipIfShort(t)
	service := s3test.Start(t)
	service.Setenv(t)
	from, to := newSite(t, true, testcluster.Stores(3)), newSite(t, true, testcluster.Stores(3))
	config := map[string]string{"owner": "ann"}
	from.must(from.keyspaces().Create(t.Context(), keyspaceadmin.CreateRequest{Name: keyspace.DefaultName, Config: config}))
	for _, name := range []string{"shop", "blog"} {
		from.add(name, "")
		from.fill(name, 1000)
	}
	for _, bytes := range []uint64{200 << 10, 700 << 10} {
		ctx, o := from.stoppingAt("copying", bytes)
		_, err := Create(ctx, from.address, service.URL, CreateOptions{Options: o})
		require.ErrorIs(t, err, context.Canceled)
		from.in("blog", keyspace.Txn).write(row("later", "the backup keeps the moment of its first run"))
	}
	from.create(service.URL, CreateOptions{})
	require.Equal(t, []State{Complete}, statesOf(t, service.URL))

	for _, bytes := range []uint64{200 << 10, 400 << 10} {
		ctx, o := to.stoppingAt("loading", bytes)
		_, err := Restore(ctx, to.address, service.URL, RestoreOptions{Options: o})
		require.ErrorIs(t, err, context.Canceled)
	}
	require.EqualValues(t, 4000, to.mustRestore(service.URL, RestoreOptions{}).Keys)
	to.requireFilled("shop", "shop", 1000)
	to.requireFilled("blog", "blog", 1000)
	require.Equal(t, config, to.catalog().Named(keyspace.DefaultName).Config)
}

// The backup is older than the keyspace, and has the keys of other applications too.
func TestAKeyspaceDoesNotReceiveItsNeighboursByMistake(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s, dir := newSite(t, false), t.TempDir()
	s.write(row("neighbour", "secret"), row("v/k", "own"))
	s.create(dir, CreateOptions{})
	s.add("volume", "v/")
	s.remove("v/k")
	_, err := s.restore(dir, RestoreOptions{Keyspace: "volume"})
	require.ErrorContains(t, err, `has no keyspace "volume"`)
	require.EqualValues(t, 2, s.mustRestore(dir, RestoreOptions{Keyspace: "volume", FromOutside: true}).Keys)
}
