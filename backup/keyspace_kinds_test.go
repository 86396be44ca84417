package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (s *site) addOfKind(name string, k kind.Kind) {
	s.t.Helper()
	s.must(s.keyspaces().Create(s.t.Context(), keyspaceadmin.CreateRequest{Name: name, Kind: string(k)}))
}

func TestKeyspacesKeepTheirKinds(t *testing.T) {
	t.Parallel()
	from, to, chain, single := newSite(t, true), newSite(t, true), t.TempDir(), t.TempDir()
	from.write(row("outside", "v"))
	requireLayerFormat(t, chain, from.increment(chain, ChainOptions{}, 0), "3")
	from.addOfKind("shop", kind.Transactional)
	from.addOfKind("cache", kind.Raw)
	from.in("shop", keyspace.Txn).write(row("a", "v"))
	requireLayerFormat(t, chain, from.increment(chain, ChainOptions{}, 1), "4")

	to.add("shop", "")
	_, err := to.restore(chain, RestoreOptions{})
	require.ErrorContains(t, err, `keyspace "shop" has the kind transactional`)
	to.dropNow("shop")

	to.mustRestore(chain, RestoreOptions{})
	require.Equal(t, kind.Transactional, to.catalog().Named("shop").Kind)
	require.Equal(t, kind.Raw, to.catalog().Named("cache").Kind)
	to.in("shop", keyspace.Txn).requireRows("", []bulk.Row{row("a", "v")})

	cache := CreateOptions{Keyspace: "cache"}
	_, err = from.tryIncrement(single, ChainOptions{CreateOptions: cache})
	require.ErrorIs(t, err, ErrWrongKind)

	from.in("cache", keyspace.Raw).write(rawSample("cache", 2)...)
	requireFormat(t, single, from.create(single, cache), "4")
	_, err = to.restore(single, RestoreOptions{Keyspace: "shop"})
	require.ErrorContains(t, err, `keyspace "shop" takes only transactional keys`)
	to.mustRestore(single, RestoreOptions{NoExpiry: true})
	to.in("cache", keyspace.Raw).requireRows("", sample("cache/raw/", 2))
}

// goldenFormat4 was written once. Every later release must restore it.
const goldenFormat4 = "testdata/format4"

func writeGoldenFormat4(t *testing.T) {
	s := newSite(t, true)
	s.addOfKind(keyspace.DefaultName, kind.Raw)
	s.addOfKind("shop", kind.Transactional)
	shop, soon := s.in("shop", keyspace.Txn), time.Now().Add(10*time.Second).UnixMilli()
	shop.write(expiring("kept", farDeadline), expiring("overdue", soon), expiring("renewed", soon))
	s.increment(goldenFormat4, ChainOptions{}, 0)
	shop.write(expiring("renewed", farDeadline+1))
	s.increment(goldenFormat4, ChainOptions{}, 1)
	wait.Until(t, "the key has expired", func() bool { return len(shop.rows("overdue")) == 0 })
}

func TestAReleasedChainWithKindsAndDeadlinesIsRestored(t *testing.T) {
	t.Parallel()
	if *writeGolden {
		writeGoldenFormat4(t)
	}
	s, e := newSite(t, true), lastEntry(t, goldenFormat4)
	s.Advance(max(time.Until(e.Time.Add(time.Hour)), 0)) // this machine's clock may be before the sample's
	requireFormat(t, goldenFormat4, e.Info, "4")

	restored := s.mustRestore(goldenFormat4, RestoreOptions{})
	require.Equal(t, kind.Transactional, s.catalog().Named("shop").Kind)
	require.Equal(t, kind.Raw, s.catalog().Named(keyspace.DefaultName).Kind)
	require.EqualValues(t, 3, restored.Keys+restored.Expired)
	shop := s.in("shop", keyspace.Txn)
	wait.Until(t, "the overdue key is gone", func() bool { return len(shop.rows("overdue")) == 0 })
	shop.requireRows("", []bulk.Row{expiring("kept", farDeadline), expiring("renewed", farDeadline+1)})

	s.add("copy", "")
	s.mustRestore(goldenFormat4, RestoreOptions{FromKeyspace: "shop", Keyspace: "copy", NoExpiry: true})
	s.in("copy", keyspace.Txn).requireRows("", []bulk.Row{row("kept", "v"), row("overdue", "v"), row("renewed", "v")})
}
