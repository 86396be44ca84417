package recovery

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
)

// The keys are the first letters, and the model of a set of keys is a bit for each.
func TestRangesAgreeWithBits(t *testing.T) {
	const letters = 8
	bitsOf := func(ranges ...keyRange) (bits uint) {
		for i := range letters {
			for _, r := range ranges {
				if r.overlaps(keyRange{[]byte{byte('a' + i)}, []byte{byte('a' + i), 0}}) {
					bits |= 1 << i
				}
			}
		}
		return bits
	}

	rng := rand.New(rand.NewPCG(1, 2))
	draw := func() (r keyRange) {
		from := rng.IntN(letters)
		if from > 0 {
			r.start = []byte{byte('a' + from)}
		}
		if to := from + 1 + rng.IntN(3); to < letters {
			r.end = []byte{byte('a' + to)}
		}
		return r
	}

	for range 2000 {
		var ranges []keyRange
		var regions []*metapb.Region
		for range rng.IntN(5) {
			r := draw()
			ranges, regions = append(ranges, r), append(regions, &metapb.Region{StartKey: r.start, EndKey: r.end})
		}
		set, asked := unionOf(ranges), draw()
		all, part := bitsOf(ranges...), bitsOf(asked)

		require.Equal(t, all, bitsOf(set...))
		require.Equal(t, all^(1<<letters-1), bitsOf(set.complement()...))
		require.Equal(t, all&part != 0, set.overlaps(asked))
		require.Equal(t, all&part == part, set.contains(asked))
		require.Equal(t, all&part, bitsOf(set.cut(asked)...))
		require.Equal(t, all&^part, bitsOf(set...))

		found := indexOf(regions).overlapping(asked)
		require.ElementsMatch(t, slices.DeleteFunc(regions, func(r *metapb.Region) bool { return bitsOf(rangeOf(r))&part == 0 }), found)
	}
}
