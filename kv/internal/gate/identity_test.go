package gate

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

func decideFor(c *keyspace.Catalog, r Request, keys keyspace.Range) error {
	in := &metapb.Region{StartKey: mvcc.EncodeKey(keys.Start), EndKey: mvcc.EncodeKey(keys.End)}
	_, err := Decide(keyspace.NewIndex(c), keyspace.Caller{User: "shop"}, r, in)
	return err
}

func TestAMissedKeyspaceIsNeverEmpty(t *testing.T) {
	const dropped, creating, forgotten, missed = 1, 2, 3, 4
	c := catalogOf(0, 0, 0)
	c.Access.Enabled, c.LastID = true, forgotten
	c.Keyspaces[dropped].State, c.Keyspaces[creating].State = keyspace.Tombstone, keyspace.Creating

	for _, op := range []Op{Read, ScanLocks} {
		for _, m := range []keyspace.Mode{keyspace.Raw, keyspace.Txn} {
			all := Request{Op: op, Mode: m, All: true}
			for _, id := range []uint32{creating, missed, 0xff, keyspace.MaxID} {
				part := keyspace.Range{Start: append(m.Prefix(id), 'a'), End: append(m.Prefix(id), 'b')}
				for _, keys := range []keyspace.Range{m.Range(id), part} {
					require.Equal(t, errBehind, decideFor(c, all, keys))
					require.Equal(t, errBehind, decideFor(c, Request{Op: op, Mode: m, V2: true, Keyspace: id}, keys))
					require.Equal(t, errVacant, decideFor(c, Request{Op: op, Mode: m, V2: true}, keys))
					require.Equal(t, ErrEmpty, decideFor(c, Request{Op: op, Mode: m}, keys), "hidden from V1")
				}
			}

			unused := keyspace.Range{Start: m.Prefix(missed), End: m.Reserved().End}
			for _, keys := range []keyspace.Range{m.Range(dropped), m.Range(forgotten), unused} {
				require.Equal(t, ErrEmpty, decideFor(c, all, keys))
			}
		}
		require.Equal(t, errBehind, decideFor(c, Request{Op: op, Keyspace: missed}, keyspace.PrefixRange([]byte("app/"))))
	}
}

func TestARequestEndsWithTheKeyspaceThatItNames(t *testing.T) {
	keys := keyspace.PrefixRange([]byte("app/"))
	c := catalogOf(0)
	c.LastID = 3
	c.Keyspaces = append(c.Keyspaces,
		keyspace.Keyspace{ID: 2, Prefix: keys.Start, State: keyspace.Tombstone},
		keyspace.Keyspace{ID: 3, Prefix: keys.Start, State: keyspace.Enabled})

	for op := Read; op <= DeleteRange; op++ {
		for _, all := range []bool{false, true} {
			for _, id := range []uint32{1, 2} {
				require.ErrorContains(t, decideFor(c, Request{Op: op, All: all, Keyspace: id}, keys), string(keyspace.NotFound))
			}
			require.NoError(t, decideFor(c, Request{Op: op, All: all, Keyspace: 3}, keys))
		}
	}
	require.NoError(t, decideFor(c, Request{Op: Resolve, Keyspace: 3}, keyspace.PrefixRange([]byte("primary"))))

	c.WithID(3).State = keyspace.Archived
	require.ErrorContains(t, decideFor(c, Request{Op: Put, All: true, Keyspace: 3}, keys), "has been dropped")
	require.NoError(t, decideFor(c, Request{Op: Resolve, All: true, Keyspace: 3}, keys))
}

func TestAWatchOfAMissedKeyspaceContinuesElsewhere(t *testing.T) {
	c := catalogOf(0)
	c.Access.Enabled = true
	s, who := newStore(c), keyspace.Caller{User: "shop"}

	named := s.Watch(who, Request{Mode: keyspace.Raw, V2: true, Keyspace: 1})
	require.Equal(t, errBehind, named.AdmitRanges(t.Context(), []keyspace.Range{keyspace.Raw.Range(1)}))
	require.Equal(t, errBehind, s.Watch(who, Request{Mode: keyspace.Txn, All: true}).AdmitRegion(s.o.Region(1)))
}
