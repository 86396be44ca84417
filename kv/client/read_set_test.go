package client

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadSetCovers(t *testing.T) {
	var s readSet
	s.Add([]byte("k"))
	s.Add([]byte("a"))
	s.AddRange([]byte("c"), []byte("e"))
	s.AddRange([]byte("x"), nil)
	for key, want := range map[string]bool{"a": true, "b": false, "c": true, "d": true, "e": false, "k": true, "kk": false, "z": true} {
		require.Equal(t, want, s.Covers([]byte(key)), key)
	}
}

func TestFullReadSetCoversEverything(t *testing.T) {
	var keys, ranges readSet
	for i := range maxReadKeys {
		keys.Add([]byte(strconv.Itoa(i)))
	}
	for range maxReadRanges {
		ranges.AddRange([]byte("a"), []byte("b"))
	}
	keys.Add([]byte("7"))
	require.False(t, keys.Covers([]byte("other")) || ranges.Covers([]byte("other")))
	keys.Add([]byte("more"))
	ranges.AddRange([]byte("a"), []byte("b"))
	require.True(t, keys.Covers([]byte("other")) && ranges.Covers([]byte("other")))
	require.Len(t, keys.keys, maxReadKeys)
}
