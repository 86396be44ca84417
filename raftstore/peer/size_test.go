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

func TestTheReportedSizeExpectsTheOverwritesOfTheLastScan(t *testing.T) {
	c := &Config{RegionMaxBytes: 1 << 30, RegionMaxKeys: 1 << 30}
	for found, want := range map[uint64]uint64{500: 500, 1000: 1000, 1250: 1350, 2000: 2400, 3000: 3400} {
		var e estimate
		e.set(Size{1000, 1})
		e.add(apply.Written{Bytes: 1000})
		require.EqualValues(t, 2000, e.likely().Bytes, "nothing is known of overwrites")
		e.ask(survey)
		e.onMeasured(Measured{Size: Size{found, 1}}, c)
		e.add(apply.Written{Bytes: 400})
		require.Equal(t, want, e.likely().Bytes)
		require.Equal(t, found+400, e.size.Bytes, "splits go by the upper bound")
	}
}

func TestANewLeaderScansIfItsEstimateIsRough(t *testing.T) {
	c := &Config{RegionMaxBytes: 1 << 30, RegionMaxKeys: 1 << 30, SplitCheckTicks: 100}
	for written, want := range map[uint64]scan{100 << 10: noScan, 200 << 10: survey} {
		var e estimate
		e.set(Size{1 << 20, 1})
		e.add(apply.Written{Bytes: written})
		e.onLeading(c)
		require.Equal(t, want == noScan, e.likely().Known())
		require.Equal(t, want, e.due(c))
	}
}

// The region has a million small rows, and ten that hold most of its bytes.
func TestSmallRowsBesideLargeOnesCauseFewScans(t *testing.T) {
	c := &Config{RegionMaxBytes: 1 << 30, RegionMaxKeys: 1 << 30, SplitCheckTicks: 1}
	found := Measured{Size: Size{100 << 20, 1 << 20}, HeavyKeys: 10}
	for name, test := range map[string]struct {
		each apply.Written
		want []int
	}{
		"idle":       {},
		"deletes":    {apply.Written{Deletes: 10}, []int{1, 1 + lateChecks, 1 + 2*lateChecks}},
		"overwrites": {apply.Written{Keys: 10}, []int{lateChecks, 2 * lateChecks}},
	} {
		var e estimate
		e.onMeasured(found, c)
		var scans []int
		for check := 1; check < 3*lateChecks; check++ {
			e.add(test.each)
			if w := e.due(c); w != noScan {
				require.Equal(t, survey, w, "only surveys keep to the rate limit")
				e.ask(w)
				e.onMeasured(found, c)
				scans = append(scans, check)
			}
		}
		require.Equal(t, test.want, scans, name)
		e.add(apply.Written{Deletes: found.Size.Keys})
		require.Equal(t, survey, e.needs(c), "%s: an emptied region does not wait", name)
	}
}

func TestAnEmptyRegionCountsOnlyTheKeysThatAreWritten(t *testing.T) {
	var e estimate
	e.set(Size{})
	require.Equal(t, Size{Bytes: 1}, e.likely())
	e.add(apply.Written{Bytes: 30, Keys: 3})
	require.EqualValues(t, 3, e.likely().Keys)
}
