package gate

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
)

func TestAKindClosesTheOtherHalf(t *testing.T) {
	for is, closed := range map[kind.Kind]keyspace.Mode{"": 0, kind.Raw: keyspace.Txn, kind.Transactional: keyspace.Raw} {
		c := catalogOf(0)
		c.Keyspaces[0].Kind = is
		s := newStore(c)

		for _, mode := range []keyspace.Mode{keyspace.Raw, keyspace.Txn} {
			keys := mode.Range(0)
			in := &metapb.Region{StartKey: c.Bound(keys.Start), EndKey: c.Bound(keys.End)}
			check := func(r Request, err error) {
				switch {
				case mode != closed, r.All && r.Op != Put:
					require.NoError(t, err, "%s: %+v", is, r)
				case r.Op == ScanLocks:
					require.Equal(t, ErrEmpty, err, "a client's garbage collection continues")
				default:
					require.ErrorContains(t, err, string(keyspace.WrongKind), "%s: %+v", is, r)
				}
			}

			for _, all := range []bool{false, true} {
				r := Request{Op: Read, Mode: mode, V2: true, All: all}
				watch := s.Watch(keyspace.Caller{}, r)
				check(r, watch.AdmitRanges(t.Context(), []keyspace.Range{keys}))
				check(r, watch.AdmitRegion(in))

				for ; r.Op <= DeleteRange; r.Op++ {
					_, err := Decide(s.Index(), keyspace.Caller{}, r, in)
					check(r, err)
				}
			}
		}
	}
}
