package feed

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/feedpb"
)

func TestAUserLeavesRangesToOthers(t *testing.T) {
	f := New(Options{Buffer: NewChangeBuffer(1), Limits: Limits{RangeBytes: 16 * spanBytes}})
	ended, end := context.WithCancel(t.Context())
	end()
	takeAll := func(user string) (taken int) {
		for ; ; taken++ {
			w, err := f.Open(Watcher{User: user})
			require.NoError(t, err)
			if err := w.Add(&feedpb.WatchRequest{Ranges: []*feedpb.Range{{}}}); err != nil {
				require.ErrorIs(t, err, ErrFull)
				require.Error(t, w.Run(ended, nil))
				return taken
			}
		}
	}
	require.Equal(t, []int{8, 4, 4}, []int{takeAll("shop"), takeAll("blog"), takeAll("")})
}
