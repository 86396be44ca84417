package cache

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/treeref"
)

func described(id, version uint64, start, end string) *Region {
	return NewRegion(0, &metapb.Region{Id: id, StartKey: []byte(start), EndKey: []byte(end),
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: version}, Peers: []*metapb.Peer{{Id: id, StoreId: 1}}}, nil)
}

func (c *Cache) all() (found []*Region) {
	treeref.Get(c.tree).Ascend(func(e entry) bool {
		found = append(found, e.region)
		return true
	})
	return found
}

// Of two descriptors that overlap the younger one is kept, whatever comes first.
func TestYoungerDescriptorIsKept(t *testing.T) {
	whole, left, right := described(1, 1, "", ""), described(1, 2, "", "m"), described(2, 2, "m", "")
	for _, order := range [][]*Region{{whole, left, right}, {left, whole, right}, {right, left, whole}} {
		c := New(nil, 0, env.Real())
		for _, r := range order {
			c.Insert(r)
		}
		require.Equal(t, []*Region{left, right}, c.all())
	}
	merged := described(2, 3, "", "")
	c := New(nil, 0, env.Real())
	for _, r := range []*Region{left, right, merged, left} {
		c.Insert(r)
	}
	require.Equal(t, []*Region{merged}, c.all())
}

// News of splits in any order, some of it twice: entries never overlap, and a key
// is found in at most one of them.
func TestEntriesNeverOverlap(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	c := New(nil, 0, env.Real())
	for i := range 3000 {
		a, b := rnd.IntN(40), rnd.IntN(40)
		start, end := fmt.Sprintf("%02d", min(a, b)), fmt.Sprintf("%02d", max(a, b)+1)
		if rnd.IntN(10) == 0 {
			start = ""
		}
		if rnd.IntN(10) == 0 {
			end = ""
		}
		r := described(uint64(rnd.IntN(8)+1), uint64(i/100+rnd.IntN(20)), start, end)
		c.Insert(r)
		if rnd.IntN(20) == 0 {
			c.Forget(r)
		}
		all := c.all()
		for j := 1; j < len(all); j++ {
			last := all[j-1].Meta
			require.NotEmpty(t, last.EndKey)
			require.LessOrEqual(t, bytes.Compare(last.EndKey, all[j].Meta.StartKey), 0)
		}
		key := fmt.Appendf(nil, "%02d", rnd.IntN(42))
		var holder, before *Region
		for _, r := range all {
			if r.Contains(key) {
				holder = r
			}
			if bytes.Compare(r.Meta.StartKey, key) < 0 && r.endsAtOrAfter(key) {
				before = r
			}
		}
		require.Equal(t, holder, c.Cached(key))
		require.Equal(t, before, c.cachedBefore(key))
	}
}

// Old news about a region does not undo new news.
func TestChangesOfAReplacedEntryAreIgnored(t *testing.T) {
	c := New(nil, 0, env.Real())
	old, young := described(1, 1, "", ""), described(1, 2, "", "")
	c.Insert(old)
	c.Insert(young)
	c.Forget(old)
	c.Redirect(old, old.Peer)
	require.Equal(t, []*Region{young}, c.all())
}
