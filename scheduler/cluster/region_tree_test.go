package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// naive is the tree as a list that is looked through.
type naive []*Region

func (n *naive) put(r *Region) error {
	var kept naive
	for _, o := range *n {
		overlap := (len(r.Meta.EndKey) == 0 || bytes.Compare(o.Meta.StartKey, r.Meta.EndKey) < 0) &&
			(len(o.Meta.EndKey) == 0 || bytes.Compare(r.Meta.StartKey, o.Meta.EndKey) < 0)
		switch {
		case o.ID() == r.ID():
			if r.version() < o.version() || r.confVer() < o.confVer() || r.Term < o.Term ||
				r.version() == o.version() && !sameRange(r.Meta, o.Meta) ||
				r.confVer() == o.confVer() && !samePeers(r.Meta, o.Meta) {
				return fmt.Errorf("refused")
			}
		case overlap && o.version() >= r.version():
			return fmt.Errorf("refused")
		case !overlap:
			kept = append(kept, o)
		}
	}
	*n = append(kept, r)
	slices.SortFunc(*n, func(a, b *Region) int { return bytes.Compare(a.Meta.StartKey, b.Meta.StartKey) })
	return nil
}

func (n naive) tallyOf(store uint64) (l Tally) {
	for _, r := range n {
		for _, p := range r.Meta.Peers {
			if p.StoreId == store {
				l.Add(r, r.Leader.GetStoreId() == store, 1)
			}
		}
	}
	return l
}

func (n naive) at(key []byte) *Region {
	for _, r := range n {
		if bytes.Compare(r.Meta.StartKey, key) <= 0 && !r.endsBefore(key) {
			return r
		}
	}
	return nil
}

func (n naive) before(key []byte) *Region {
	if r := n.at(key); r != nil && len(r.Meta.StartKey) > 0 {
		for _, o := range n {
			if bytes.Equal(o.Meta.EndKey, r.Meta.StartKey) {
				return o
			}
		}
	}
	return nil
}

func (n naive) scan(start, end []byte, limit int) (found []*Region) {
	for _, r := range n {
		if !r.endsBefore(start) && (len(end) == 0 || bytes.Compare(start, end) < 0 && bytes.Compare(r.Meta.StartKey, end) < 0) {
			if found = append(found, r); len(found) == limit {
				break
			}
		}
	}
	return found
}

// requireShown checks every index of a view.
func (n naive) requireShown(t *rapid.T, v *View) {
	require.Equal(t, []*Region(n), append([]*Region(n[:0:0]), slices.Collect(v.Regions())...))
	require.Equal(t, len(n), v.Total().Regions)
	for _, r := range n {
		require.Same(t, r, v.Region(r.ID()))
	}
	after := rapid.Uint64Range(0, 7).Draw(t, "after")
	for store := uint64(1); store <= 2; store++ {
		require.Equal(t, n.tallyOf(store), v.Tally(store))
		others := func(leads bool) func(*Region) bool {
			return func(r *Region) bool { return r.Peer(store) == nil || r.LeadsOn(store) != leads }
		}
		require.ElementsMatch(t, slices.DeleteFunc(slices.Clone(n), others(true)), slices.Collect(v.Leaders(store, after)))
		require.ElementsMatch(t, slices.DeleteFunc(slices.Clone(n), others(false)), slices.Collect(v.Followers(store, after)))
	}
}

// Whatever is reported in whatever order, the tree accepts and answers what a
// plain list does, and holds no two regions that overlap. An earlier view stays as it was.
func TestTreeMatchesNaiveList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tree, list := newRegionTree(), naive{}
		keys := rapid.SliceOfN(rapid.ByteRange('a', 'f'), 0, 2)
		for range rapid.IntRange(1, 60).Draw(t, "reports") {
			r := drawRegion(t, keys)
			before := slices.Clone(list)
			earlier := &View{regions: tree.snapshot()}
			wantErr := list.put(r)
			gone, err := tree.put(r)
			require.Equal(t, wantErr == nil, err == nil, "%v: %v", r.Meta, err)
			for _, g := range gone {
				require.Contains(t, before, g)
				require.NotContains(t, list, g)
			}
			require.ElementsMatch(t, list, tree.scan(nil, nil, 0))
			before.requireShown(t, earlier)
			list.requireShown(t, &View{regions: tree.snapshot()})

			key, end := keys.Draw(t, "key"), keys.Draw(t, "end")
			limit := rapid.IntRange(0, 3).Draw(t, "limit")
			require.Same(t, list.at(key), tree.at(key))
			require.Same(t, list.before(key), tree.before(key))
			require.Equal(t, list.scan(key, end, limit), tree.scan(key, end, limit))
		}
	})
}

func drawRegion(t *rapid.T, keys *rapid.Generator[[]byte]) *Region {
	start, end := keys.Draw(t, "start"), keys.Draw(t, "end")
	if len(end) > 0 && bytes.Compare(start, end) >= 0 {
		end = nil
	}
	id := rapid.Uint64Range(1, 6).Draw(t, "id")
	conf := rapid.Uint64Range(1, 3).Draw(t, "conf")
	store := rapid.Uint64Range(1, 2).Draw(t, "store")
	var leader *metapb.Peer
	if rapid.Bool().Draw(t, "led") {
		leader = &metapb.Peer{Id: id * 10, StoreId: store}
	}
	return &Region{
		Leader: leader, ApproximateSize: rapid.Uint64Range(0, 3).Draw(t, "size"),
		Term: rapid.Uint64Range(5, 7).Draw(t, "term"),
		Meta: &metapb.Region{
			Id: id, StartKey: start, EndKey: end,
			RegionEpoch: &metapb.RegionEpoch{ConfVer: conf, Version: rapid.Uint64Range(1, 8).Draw(t, "version")},
			Peers:       []*metapb.Peer{{Id: id*10 + rapid.Uint64Range(0, 1).Draw(t, "peer"), StoreId: store}},
		},
	}
}
