package node

import (
	"os"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/datadir"
)

func TestAddressesArePinned(t *testing.T) {
	const golden = "flotilla addresses, format 1\nstore 4 \"10.0.0.1:20160\"\nstore 5 \"[::1]:20160\"\ncrc32c 7e8dfeb5\n"
	known := map[uint64]string{5: "[::1]:20160", 4: "10.0.0.1:20160"}
	require.Equal(t, golden, string(encodeAddresses(known)))
	found, err := decodeAddresses([]byte(golden))
	require.NoError(t, err)
	require.Equal(t, known, found)
}

func FuzzDecodeAddresses(f *testing.F) {
	f.Add(encodeAddresses(map[uint64]string{1: "a:1", 2: "b \n\"c"}))
	f.Fuzz(func(t *testing.T, text []byte) {
		if known, err := decodeAddresses(text); err == nil {
			require.Equal(t, string(text), string(encodeAddresses(known)))
		}
	})
}

// The file changes when an address does. One that is damaged is as good as none.
func TestAddressesAreKept(t *testing.T) {
	d := datadir.At(datadir.Store, t.TempDir())
	a, err := openAddressBook(d)
	require.NoError(t, err)
	require.Empty(t, a.Of(4))
	require.NoError(t, a.Note(&metapb.Store{Id: 4, Address: "a:1"}, &metapb.Store{Id: 5, Address: "b:1"}))
	require.NoError(t, a.Note(&metapb.Store{Id: 5, Address: "c:1"}))

	path := d.Join(addressesFile)
	before, err := os.Stat(path)
	require.NoError(t, err)
	require.NoError(t, a.Note(&metapb.Store{Id: 4, Address: "a:1"}))
	after, err := os.Stat(path)
	require.NoError(t, err)
	require.True(t, os.SameFile(before, after), "nothing was written")

	a, err = openAddressBook(d)
	require.NoError(t, err)
	require.Equal(t, "a:1", a.Of(4))
	require.Equal(t, "c:1", a.Of(5))

	require.NoError(t, os.Truncate(path, 40))
	a, err = openAddressBook(d)
	require.ErrorContains(t, err, "ADDRESSES: it is damaged")
	require.Empty(t, a.Of(4))
	require.NoError(t, a.Note(&metapb.Store{Id: 4, Address: "a:1"}))
}
