package keyspace

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
)

// tenants has two keyspaces of API V2 and a prefix keyspace. The user may read those in readable,
// where the empty name means the keys outside all keyspaces.
func tenants(readable ...string) *Catalog {
	grants := func(name string) Grants {
		if slices.Contains(readable, name) {
			return Grants{"user": Read}
		}
		return nil
	}
	return &Catalog{
		Kind: kind.Transactional, Reservation: Reserved, LastID: 3, Access: Access{Enabled: true, Outside: grants("")},
		Keyspaces: []Keyspace{
			{ID: 1, Name: "shop", State: Enabled, Grants: grants("shop")},
			{ID: 2, Name: "blog", State: Enabled, Grants: grants("blog")},
			{ID: 3, Name: "files", Prefix: []byte("f"), State: Enabled, Grants: grants("files")},
		},
	}
}

func TestMaskMovesOnlySecretBounds(t *testing.T) {
	owners := map[string]string{
		"a": "", "f": "files", "g": "", "r\x00\x00\x01": "shop", "x\x00\x00\x01": "shop", "x\x00\x00\x02": "blog",
		"x\x00\x00\x07": "nobody", "z": "",
	}
	prefixes := slices.Sorted(maps.Keys(owners))

	rapid.Check(t, func(t *rapid.T) {
		readable := rapid.SliceOf(rapid.SampledFrom([]string{"", "shop", "blog", "files"})).Draw(t, "readable")
		x := NewIndex(tenants(readable...))
		mask := x.Mask(Caller{User: "user"})
		draw := func() (bound []byte, hidden bool) {
			prefix := rapid.SampledFrom(prefixes).Draw(t, "prefix")
			key := append([]byte(prefix), rapid.SliceOfN(rapid.Byte(), 1, 12).Draw(t, "rest")...)
			hidden = !slices.Contains(readable, owners[prefix])
			require.Equal(t, hidden, mask.HidesKey(key))
			return mvcc.EncodeKey(key), hidden
		}
		start, startHidden := draw()
		end, endHidden := draw()
		if bytes.Compare(start, end) >= 0 {
			return
		}

		check := func(got, given []byte, hidden bool) {
			if hidden {
				require.True(t, len(got) == 0 || x.IsBound(got), "%q is not in the catalog", got)
			} else {
				require.Equal(t, given, got)
			}
		}
		from, to := mask.Widen(start, end)
		check(from, start, startHidden)
		check(to, end, endHidden)
		require.True(t, bytes.Compare(from, start) <= 0 && (len(to) == 0 || bytes.Compare(end, to) <= 0))

		from, to, left := mask.Narrow(start, end)
		if !left {
			require.True(t, startHidden && endHidden)
			return
		}
		check(from, start, startHidden)
		check(to, end, endHidden)
		require.True(t, bytes.Compare(start, from) <= 0 && bytes.Compare(from, to) < 0 && bytes.Compare(to, end) <= 0)
	})
}

func TestWhoHasNoMask(t *testing.T) {
	c := tenants()
	c.Access.Backup, c.Access.Revoked = []string{"backup"}, []string{"bad"}
	x := NewIndex(c)
	require.Nil(t, x.Mask(Caller{Privileged: true}))
	require.Nil(t, x.Mask(Caller{User: "backup"}))
	require.Nil(t, NewIndex(new(Catalog)).Mask(Caller{User: "user"}))

	require.True(t, x.Mask(Caller{Privileged: true, Serial: "bad"}).HidesKey([]byte("a")))
	require.True(t, (*Index)(nil).Mask(Caller{User: "user"}).HidesKey([]byte("a")))
}

func TestPlaceholderEndsWithItsRange(t *testing.T) {
	user := Caller{User: "user"}
	mask := NewIndex(tenants()).Mask(user)
	outside := mask.Placeholder(mvcc.EncodeKey([]byte("a")))
	require.Equal(t, outside, mask.PlaceholderByID(outside.Id))
	require.Nil(t, mask.PlaceholderByID(outside.Id&^placeholderBit))
	require.Nil(t, mask.PlaceholderByID(1<<64-1))
	require.True(t, mask.Equal(NewIndex(tenants()).Mask(user)))

	divided := tenants()
	divided.LastID, divided.Keyspaces = 4, append(divided.Keyspaces, Keyspace{ID: 4, Prefix: []byte("b"), State: Enabled})
	for _, c := range []*Catalog{tenants(""), divided, new(Catalog)} {
		later := NewIndex(c).Mask(user)
		require.Nil(t, later.PlaceholderByID(outside.Id))
		require.False(t, mask.Equal(later))
	}
}
