package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
)

func FuzzPageToken(f *testing.F) {
	f.Add("", uint64(0), uint32(0))
	f.Add(pageToken{at: 1, next: []byte("k")}.text(7), uint64(1), uint32(7))
	f.Fuzz(func(t *testing.T, text string, at uint64, scan uint32) {
		if _, err := parsePageToken(text, scan); err != nil {
			require.Equal(t, errcode.InvalidRequest, Describe(err).Code)
		}
		want := pageToken{at: client.Timestamp(at), next: []byte(text[:min(len(text), MaxKey)])}
		got, err := parsePageToken(want.text(scan), scan)
		require.NoError(t, err)
		require.Equal(t, want, got)
		_, err = parsePageToken(want.text(scan), scan+1)
		require.Error(t, err)
	})
}
