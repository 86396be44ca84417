package layer

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAScrubberFindsEveryLostFileAtAFixedCost(t *testing.T) {
	const layers = 3 * scrubFiles
	c, d := newChain()
	w := NewWriter(d, c.Origin, nil, "")
	grow := func() {
		at := w.Last.UpTo + 1
		require.NoError(t, w.Add(t.Context(), Change{Kind: Put, Time: at, Key: []byte("k")}))
		require.NoError(t, w.Commit(t.Context(), at, nil))
	}
	for range layers {
		grow()
	}

	s := NewScrubber(c)
	round := func() error {
		for range 8 {
			d.reads.Store(0)
			err := s.Step(t.Context(), w.Last)
			require.LessOrEqual(t, d.reads.Load(), int64(2*scrubFiles+4))
			if err != nil {
				return err
			}
		}
		return nil
	}
	require.NoError(t, round())

	names := slices.Sorted(maps.Keys(d.files))
	for i := 0; i < len(names); i += 16 { // the last is the manifest of the full backup
		grow()
		data := d.files[names[i]]
		delete(d.files, names[i])
		require.ErrorContains(t, round(), names[i]+" is missing")
		d.files[names[i]] = data
	}
}
