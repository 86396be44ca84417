package feature

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReleasedFeaturesKeepTheirLevels(t *testing.T) {
	for f, level := range map[Feature]uint64{Keyspaces: 4, Pair: 9} {
		require.False(t, f.In(level-1), "feature %d", f)
		require.True(t, f.In(level), "feature %d", f)
		require.True(t, f.In(level+1), "feature %d", f)
	}
}

func TestNewestIsTheHighestLevelOfTheTable(t *testing.T) {
	require.EqualValues(t, Newest, slices.Max(levels[:]))
	require.NotContains(t, levels, uint64(0), "a feature has no row")
	require.Equal(t, NewestFormat, Format(Newest))
}

func TestEveryRecordedLevelHasItsOwnFormat(t *testing.T) {
	for level, format := range map[uint64]int{2: 3, 3: 4, 6: 7} {
		require.Equal(t, format, Format(level))
		require.Equal(t, level, OfFormat(format))
	}
	require.Zero(t, OfFormat(1))
	require.Zero(t, OfFormat(2))
}
