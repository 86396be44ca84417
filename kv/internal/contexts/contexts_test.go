package contexts

import (
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"
)

func TestEachContextIsItsOwn(t *testing.T) {
	for range 2 {
		for id := range uint64(3 * slots) { // they share slots
			data, err := (&kvrpcpb.Context{RegionId: id, RequestSource: strings.Repeat("s", int(id%(2*maxBytes)))}).Marshal()
			require.NoError(t, err)
			c, err := Decode(data)
			require.NoError(t, err)
			clear(data) // the frame's memory is not kept
			require.Equal(t, id, c.RegionId)
			require.Equal(t, int(id%(2*maxBytes)), strings.Count(c.RequestSource, "s"))
		}
	}
}

func TestOnlyAValidContextIsRemembered(t *testing.T) {
	valid, cut := []byte{8, 7}, []byte{8, 7, 18, 5}
	for range 2 {
		_, err := Decode(cut)
		require.Error(t, err)
	}
	require.Zero(t, testing.AllocsPerRun(10, func() { _, _ = Decode(valid) }))
}
