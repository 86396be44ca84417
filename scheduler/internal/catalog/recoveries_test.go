package catalog

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func TestRecoveriesMarkTheAffectedKeyspaces(t *testing.T) {
	etcd := map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd}
	x := keyspace.NewIndex(&keyspace.Catalog{Kind: kind.Transactional, Keyspaces: []keyspace.Keyspace{
		{ID: 1, Config: etcd}, {ID: 2, Config: etcd}, {ID: 3}, {ID: 4, Config: etcd, CreatedAt: 1000},
	}})
	kv := storage.NewMemory()

	// Each call is in a new term.
	record := func(known *keyspace.Index, from, to uint32, now uint64) (times []uint64) {
		r, err := LoadRecoveries(t.Context(), kv)
		require.NoError(t, err)
		region := &metapb.Region{StartKey: x.Bound(keyspace.Txn.Prefix(from)), EndKey: x.Bound(keyspace.Txn.Prefix(to))}
		require.NoError(t, r.Record(t.Context(), known, []*metapb.Region{region}, now))

		for _, k := range r.AddTo(x.Catalog).Keyspaces {
			times = append(times, k.HistoryFrom)
			require.Equal(t, k.Etcd() && k.HistoryFrom != 0, k.RecoveredAt != 0, "a command of 0.5.0 would rebuild any other keyspace")
		}
		return times
	}

	require.Equal(t, []uint64{0, 10, 10, 0}, record(x, 2, 4, 10))
	require.Equal(t, []uint64{20, 10, 10, 0}, record(x, 1, 2, 20))
	require.Equal(t, []uint64{30, 30, 30, 0}, record(nil, 1, 2, 30))
	require.Equal(t, []uint64{40, 30, 30, 0}, record(x, 1, 2, 40))
	require.Zero(t, x.Keyspaces[0].RecoveredAt)
}

func TestRecoveriesMarkTheKeysOutsideKeyspaces(t *testing.T) {
	x := keyspace.NewIndex(&keyspace.Catalog{Kind: kind.Transactional, Reservation: keyspace.Reserved, Keyspaces: []keyspace.Keyspace{
		{ID: 1}, {ID: 2, Prefix: []byte("b/")},
	}})
	r, err := LoadRecoveries(t.Context(), storage.NewMemory())
	require.NoError(t, err)

	record := func(keys keyspace.Range, now uint64) []uint64 {
		region := &metapb.Region{StartKey: x.Bound(keys.Start), EndKey: x.Bound(keys.End)}
		require.NoError(t, r.Record(t.Context(), x, []*metapb.Region{region}, now))
		require.Equal(t, now, r.Latest())
		c := r.AddTo(x.Catalog)
		return []uint64{c.HistoryFrom, c.Keyspaces[0].HistoryFrom, c.Keyspaces[1].HistoryFrom}
	}

	require.Equal(t, []uint64{0, 10, 0}, record(keyspace.Txn.Range(1), 10))
	require.Equal(t, []uint64{20, 10, 0}, record(keyspace.PrefixRange([]byte("a")), 20))
	require.Equal(t, []uint64{30, 10, 30}, record(keyspace.PrefixRange([]byte("b")), 30))
}
