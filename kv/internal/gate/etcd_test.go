package gate

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// A backup job of 0.6.0 scans and watches, and its restore and its rebuild write.
func TestAnOlderProgramLosesAnEtcdKeyspaceWhenCompressionBegins(t *testing.T) {
	const etcd, other = 0, 1
	catalog := func(compressed bool) *keyspace.Catalog {
		c := catalogOf(0, 0)
		c.Keyspaces[etcd].Config = map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd}
		c.CompressedEtcd = compressed
		return c
	}
	s := newStore(catalog(false))
	regionOf := func(id uint32) *metapb.Region {
		keys := keyspace.Txn.Range(id)
		return &metapb.Region{StartKey: s.Index().Bound(keys.Start), EndKey: s.Index().Bound(keys.End)}
	}
	decide := func(r Request, op Op, id uint32) error {
		r.Op = op
		_, err := Decide(s.Index(), keyspace.Caller{}, r, regionOf(id))
		return err
	}

	older := Request{Mode: keyspace.Txn, All: true}
	current := Request{Mode: keyspace.Txn, All: true, ReadsCompressedEtcd: true}
	watch := s.Watch(keyspace.Caller{}, older)
	require.NoError(t, watch.AdmitRegion(regionOf(etcd)))

	s.receive(catalog(true))
	require.Equal(t, errOlderEtcdProgram, watch.AdmitRegion(regionOf(etcd)), "the open stream ends")
	require.Equal(t, errOlderEtcdProgram, watch.AdmitRanges(t.Context(), []keyspace.Range{{}}))
	for _, op := range []Op{Read, Put, Change} {
		require.Equal(t, errOlderEtcdProgram, decide(older, op, etcd))
		require.NoError(t, decide(older, op, other))
		require.NoError(t, decide(current, op, etcd))
	}
	for _, op := range []Op{ScanLocks, Resolve, Finish} {
		require.NoError(t, decide(older, op, etcd), "locks still end")
	}
}
