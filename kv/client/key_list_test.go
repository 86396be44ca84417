package client

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeyListReturnsCopiesInOrder(t *testing.T) {
	var list keyList
	require.Empty(t, slices.Collect(list.all))

	var want [][]byte
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 1000 {
		key := bytes.Repeat([]byte{byte(i)}, random.IntN(1<<random.IntN(14)))
		want = append(want, bytes.Clone(key))
		list.add(key)
		clear(key)
	}
	require.Equal(t, want, slices.Collect(list.all))
}
