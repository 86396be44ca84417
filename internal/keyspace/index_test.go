package keyspace

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/proto/kind"
)

var anyKey = rapid.Custom(func(t *rapid.T) []byte {
	head := rapid.SampledFrom([]string{"", "r", "x\x00", "r\x00\x00", "x\x00\x00"}).Draw(t, "head")
	return append([]byte(head), rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 2, 3, 0xff}), 0, 3).Draw(t, "tail")...)
})

func drawCatalog(t *rapid.T) *Catalog {
	c := &Catalog{Kind: kind.Raw, LastID: 9}
	if rapid.Bool().Draw(t, "transactional") {
		c.Kind, c.Reservation = kind.Transactional, rapid.SampledFrom([]Reservation{Reserved, Unreserved, Splitting, Closed}).Draw(t, "step")
	}
	for id := range c.LastID {
		k := Keyspace{ID: id, Name: fmt.Sprint(id), State: rapid.SampledFrom([]State{Enabled, Creating, Archived, Tombstone}).Draw(t, "state")}
		if rapid.Bool().Draw(t, "by prefix") {
			k.Prefix = anyKey.Draw(t, "prefix")
		}
		if c.Keyspaces = append(c.Keyspaces, k); c.Validate() != nil {
			c.Keyspaces = c.Keyspaces[:len(c.Keyspaces)-1]
		}
	}
	return c
}

// The index agrees with a search through all keyspaces, and no key has two owners.
func TestIndexAgreesWithASearch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x := NewIndex(drawCatalog(t))
		for range 30 {
			key, r := anyKey.Draw(t, "key"), Range{anyKey.Draw(t, "start"), anyKey.Draw(t, "end")}
			want := Place{Mode: x.modeOf(key)}
			for i, k := range x.Keyspaces {
				if k.State != Creating && k.State != Tombstone && slices.ContainsFunc(k.Ranges(), func(r Range) bool { return bytes.HasPrefix(key, r.Start) }) {
					require.Nil(t, want.Keyspace)
					want.Keyspace = &x.Keyspaces[i]
				}
			}
			require.Equal(t, want, x.OfKey(key))

			parts, found := 0, false
			for part, place := range x.Parts(r) {
				if parts++; part.Contains(key) {
					require.True(t, !found && place == want)
					found = true
				}
				require.True(t, parts == 1 || x.IsBound(x.Bound(part.Start)))
			}
			require.Equal(t, r.Contains(key), found)
			if place, within := x.OfRegion(x.Bound(r.Start), x.Bound(r.End)); parts > 0 {
				require.Equal(t, x.OfKey(r.Start), place)
				require.Equal(t, parts == 1, within)
			}
		}
	})
}

func TestTheLastIDLiesInTheReservedRange(t *testing.T) {
	require.True(t, Txn.Reserved().Contains(Txn.Range(MaxID).End))
}

const storedCatalog = `{"revision":7,"kind":"transactional","reservation":"reserved","last_id":1,"keyspaces":[` +
	`{"id":0,"name":"DEFAULT","state":"ENABLED","quota":{"bytes":5,"requests":6},"full":true,"config":{"a":"b"},"grants":{"shop":"write"}},` +
	`{"id":1,"name":"vol","prefix":"dm9s/Q==","state":"DISABLED","created_at":1,"state_changed_at":2,"drop_at":3}],` +
	`"access":{"enabled":true,"outside":{"old":"read"},"hold":["nightly"],"revoked":["1f"]}}`

func TestAStoredCatalogKeepsEveryField(t *testing.T) {
	c, err := Decode([]byte(storedCatalog))
	require.NoError(t, err)
	require.Equal(t, storedCatalog, string(c.Clone().Encode()))
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(storedCatalog))
	f.Fuzz(func(t *testing.T, body []byte) {
		c, err := Decode(body)
		if err != nil {
			return
		}
		x := NewIndex(c)
		for i, k := range c.Keyspaces {
			for _, r := range k.Ranges() {
				place, within := x.OfRegion(c.Bound(r.Start), c.Bound(r.End))
				require.True(t, k.State == Creating || k.State == Tombstone || within && place.Keyspace == &c.Keyspaces[i])
			}
		}
	})
}

func TestThePermissionToBackUpIsDecoded(t *testing.T) {
	c, err := Decode([]byte(`{"revision":1,"access":{"enabled":true,"backup":["nightly"]}}`))
	require.NoError(t, err)
	require.True(t, c.MayBackUp(Caller{User: "nightly"}))

	_, err = Decode([]byte(`{"revision":1,"access":{"backup":["b","a"]}}`))
	require.ErrorContains(t, err, "not sorted")
}
