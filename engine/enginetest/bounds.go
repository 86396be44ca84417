package enginetest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

// testSetBounds moves one iterator between all pairs of ranges, and compares it with a new one.
func testSetBounds(t *testing.T, h Harness) {
	s := letters(t, h).Snapshot()
	defer s.Close()
	ranges := [][2]string{{"d", "d\x00"}, {"", ""}, {"b", "c"}, {"c", "d"}, {"c", ""}, {"", "f"}, {"e", "c"}, {"f", "a long bound"}, {"f", "longer than the others"}}
	keys := func(it engine.Iterator, ok bool) (found string) {
		for ; ok; ok = it.Next() {
			found += string(it.Key())
		}
		require.NoError(t, it.Err())
		return found
	}
	for _, reverse := range []bool{false, true} {
		for _, before := range ranges {
			for _, after := range ranges {
				old, o := bounds(before[0], before[1]), bounds(after[0], after[1])
				old.Reverse, o.Reverse = reverse, reverse
				it := s.Iterator(engine.Raw, old)
				it.First()
				lower, upper := []byte(after[0]), []byte(after[1])
				it.SetBounds(lower, upper)
				clear(lower)
				clear(upper)
				require.False(t, it.Next(), "the iterator is not positioned")
				fresh := s.Iterator(engine.Raw, o)
				at := []byte("d")
				require.Equal(t, keys(fresh, fresh.Seek(at)), keys(it, it.Seek(at)), "%q, then %q, reverse %v", before, after, reverse)
				require.Equal(t, keys(fresh, fresh.First()), keys(it, it.First()), "%q, then %q, reverse %v", before, after, reverse)
				require.NoError(t, fresh.Close())
				require.NoError(t, it.Close())
			}
		}
	}
}
