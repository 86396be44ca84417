package keys_test

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"os"
	"sort"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/raftstore/keys"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

// The bytes on disk never change. Method: every kind of key for telling ids,
// against a golden file.
func TestKeysKeepTheirBytes(t *testing.T) {
	var out bytes.Buffer
	fmt.Fprintf(&out, "initial index %d term %d\n", keys.InitialIndex, keys.InitialTerm)
	fmt.Fprintf(&out, "store ident %x\n", keys.StoreIdentKey())
	from, to := keys.Regions()
	fmt.Fprintf(&out, "regions [%x, %x)\n", from, to)
	from, to = keys.Progress()
	fmt.Fprintf(&out, "progress %x in [%x, %x)\n", keys.ProgressKey(0x0102, 7), from, to)
	for _, id := range []uint64{1, 0x0102030405060708, math.MaxUint64} {
		fmt.Fprintf(&out, "region %d\n", id)
		fmt.Fprintf(&out, "  region state %x\n", keys.RegionStateKey(id))
		fmt.Fprintf(&out, "  apply state  %x\n", keys.ApplyStateKey(id))
		from, to := keys.Region(id)
		fmt.Fprintf(&out, "  all [%x, %x)\n", from, to)
	}
	const golden = "testdata/keys.golden"
	if *rewrite {
		require.NoError(t, os.WriteFile(golden, out.Bytes(), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.Equal(t, string(want), out.String())
}

// Every key parses back to what made it, lies in the ranges that promise to
// hold it, and regions sort by id.
func TestKeysParseAndSort(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := rapid.SliceOfNDistinct(rapid.Uint64(), 2, 10, rapid.ID[uint64]).Draw(t, "ids")
		sort.Slice(ids, func(i, j int) bool { return ids[i] < ids[j] })
		lower, upper := keys.Regions()
		var last []byte
		for _, id := range ids {
			from, to := keys.Region(id)
			for kind, key := range map[keys.Kind][]byte{
				keys.RegionState: keys.RegionStateKey(id),
				keys.ApplyState:  keys.ApplyStateKey(id),
			} {
				region, parsed, ok := keys.ParseRegion(key)
				require.True(t, ok)
				require.Equal(t, id, region)
				require.Equal(t, kind, parsed)
				require.True(t, bytes.Compare(lower, key) <= 0 && bytes.Compare(key, upper) < 0)
				require.True(t, bytes.Compare(from, key) <= 0 && bytes.Compare(key, to) < 0)
			}
			require.Less(t, bytes.Compare(last, from), 0)
			last = to
		}
	})
}

func TestParseRefusesOtherKeys(t *testing.T) {
	key := keys.RegionStateKey(7)
	unknown := append(bytes.Clone(key[:len(key)-1]), 0x77)
	for _, bad := range [][]byte{nil, {}, keys.StoreIdentKey(), key[:len(key)-1], append(bytes.Clone(key), 0), unknown} {
		_, _, ok := keys.ParseRegion(bad)
		require.False(t, ok, "%x", bad)
	}
}
