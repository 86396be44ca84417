package peer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/apply"
)

func TestARegionThatIsOnlyOverwrittenIsCheckedLessAndLess(t *testing.T) {
	c := &Config{RegionMaxBytes: 1600, RegionMaxKeys: 1600}
	var e estimate
	// untilCheck returns how many bytes are written before the next check, which finds so many.
	untilCheck := func(found uint64) (written int) {
		for ; e.needs(c) != check; written++ {
			e.add(apply.Written{Bytes: 1})
		}
		e.ask(check)
		e.onMeasured(Measured{Size: Size{found, 1}, Cut: found >= c.RegionMaxBytes}, c)
		return written
	}
	e.set(Size{1590, 1})
	for _, want := range []int{100, 200, 400} {
		require.Equal(t, want, untilCheck(1590))
	}
	for range 100 {
		require.Equal(t, 800, untilCheck(1590))
	}
	untilCheck(3180)
	e.share(2)
	require.Equal(t, 100, untilCheck(1590), "the parts of a split begin again")
}
