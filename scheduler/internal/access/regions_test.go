package access

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// smallKeys has all keys of up to two of the letters a to e, in order.
var smallKeys = func() [][]byte {
	keys := [][]byte{nil}
	for a := byte('a'); a <= 'e'; a++ {
		keys = append(keys, []byte{a})
		for b := byte('a'); b <= 'e'; b++ {
			keys = append(keys, []byte{a, b})
		}
	}
	return keys
}()

func drawMask(t *rapid.T) *keyspace.Mask {
	grants := func() keyspace.Grants {
		return rapid.SampledFrom([]keyspace.Grants{nil, {"user": keyspace.Read}}).Draw(t, "grants")
	}
	c := &keyspace.Catalog{Kind: kind.Raw, LastID: 3, Access: keyspace.Access{Enabled: true, Outside: grants()}}
	for i, prefix := range []string{"b", "c", "dc"} {
		c.Keyspaces = append(c.Keyspaces, keyspace.Keyspace{ID: uint32(i + 1), Prefix: []byte(prefix), State: keyspace.Enabled, Grants: grants()})
	}
	return keyspace.NewIndex(c).Mask(keyspace.Caller{User: "user"})
}

// regionsAt returns the regions that begin at the chosen keys, except for those that are missing.
func regionsAt(t *rapid.T, begins, missing func(key []byte) bool) *cluster.View {
	starts := slices.DeleteFunc(slices.Clone(smallKeys), func(key []byte) bool { return len(key) > 0 && !begins(key) })
	var regions []*cluster.Region
	for i, start := range starts {
		id := uint64(1 + slices.IndexFunc(smallKeys, func(key []byte) bool { return bytes.Equal(key, start) }))
		meta := &metapb.Region{Id: id, StartKey: start, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}, Peers: []*metapb.Peer{{Id: id, StoreId: 1}}}
		if i+1 < len(starts) {
			meta.EndKey = starts[i+1]
		}
		if !missing(start) {
			regions = append(regions, &cluster.Region{Meta: meta})
		}
	}

	v, err := cluster.NewView(time.Time{}, 1, nil, regions...)
	require.NoError(t, err)
	return v
}

func contains(r *cluster.Region, key []byte) bool {
	return keyspace.Range{Start: r.Meta.StartKey, End: r.Meta.EndKey}.Contains(key)
}

func TestMaskedRegionsRouteEveryKeyAndShowNoSecret(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		mask, gaps := drawMask(t), rapid.Bool().Draw(t, "gaps")
		all := regionsAt(t,
			func([]byte) bool { return rapid.Bool().Draw(t, "begins") },
			func([]byte) bool { return gaps && rapid.Bool().Draw(t, "missing") })
		masked := maskedRegions{all, mask}

		listed := masked.Scan(nil, nil, 0)
		for i, r := range listed {
			require.False(t, mask.IsSecret(r.Meta.StartKey) || mask.IsSecret(r.Meta.EndKey), "%v", r.Meta)
			if i > 0 && !gaps {
				require.Equal(t, listed[i-1].Meta.EndKey, r.Meta.StartKey)
				require.Equal(t, listed[i-1], masked.RegionBefore(r.Meta.StartKey))
			}
		}

		for _, key := range smallKeys {
			r, real := masked.RegionAt(key), all.RegionAt(key)
			if !mask.HidesKey(key) {
				require.Equal(t, real == nil, r == nil)
			}
			if r == nil {
				require.True(t, gaps)
				continue
			}

			require.True(t, contains(r, key))
			require.Contains(t, listed, r)
			require.Equal(t, r, masked.Region(r.ID()))
			require.Equal(t, []*cluster.Region{r}, masked.Scan(key, nil, 1))
			if keyspace.IsPlaceholder(r.ID()) {
				require.True(t, mask.HidesKey(key))
			} else {
				require.Equal(t, real.ID(), r.ID(), "a store would not serve the key in this region")
			}
		}
	})
}

// Two clusters differ only in their secret bounds. No series of look-ups may tell them apart, or a
// user could find a bound by bisection.
func TestLookUpsDoNotDependOnSecretBounds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		mask, own := drawMask(t), make(map[string]bool)
		for _, key := range smallKeys {
			start, _, hidden := mask.Hidden(key)
			_, afterHidden := mask.HiddenBefore(key)
			own[string(key)] = afterHidden || hidden && bytes.Equal(start, key) || !hidden && rapid.Bool().Draw(t, "begins")
		}

		// A user may know whether a range has several regions, so its last key is a bound in both.
		isLast := func(key []byte) bool {
			next := 1 + slices.IndexFunc(smallKeys, func(k []byte) bool { return bytes.Equal(k, key) })
			return next == len(smallKeys) || !mask.IsSecret(smallKeys[next])
		}
		begins := func(key []byte) bool {
			return own[string(key)] || mask.IsSecret(key) && (isLast(key) || rapid.Bool().Draw(t, "secret"))
		}
		from, to := rapid.SampledFrom(smallKeys).Draw(t, "from"), rapid.SampledFrom(smallKeys).Draw(t, "to")

		responses := func() (texts []string) {
			masked := maskedRegions{regionsAt(t, begins, func([]byte) bool { return false }), mask}
			found := masked.Scan(from, to, 3)
			for i, key := range smallKeys {
				found = append(found, masked.RegionAt(key), masked.RegionBefore(key), masked.Region(uint64(i+1)))
			}
			for _, r := range found {
				if r == nil {
					r = new(cluster.Region)
				}
				texts = append(texts, fmt.Sprint(r.Meta))
			}
			return texts
		}
		require.Equal(t, responses(), responses())
	})
}
