package server

import (
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"
)

func TestEachContextIsItsOwn(t *testing.T) {
	for range 2 {
		for id := range uint64(3 * contextSlots) { // they share slots
			data, err := (&kvrpcpb.Context{RegionId: id, RequestSource: strings.Repeat("s", int(id%(2*maxContextBytes)))}).Marshal()
			require.NoError(t, err)
			c, err := decodeContext(data)
			require.NoError(t, err)
			clear(data) // the frame's memory is not kept
			require.Equal(t, id, c.RegionId)
			require.Equal(t, int(id%(2*maxContextBytes)), strings.Count(c.RequestSource, "s"))
		}
	}
}

func TestOnlyAValidContextIsRemembered(t *testing.T) {
	valid, cut := []byte{8, 7}, []byte{8, 7, 18, 5}
	for range 2 {
		_, err := decodeContext(cut)
		require.Error(t, err)
	}
	require.Zero(t, testing.AllocsPerRun(10, func() { _, _ = decodeContext(valid) }))
}
