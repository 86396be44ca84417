package client_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

var badPositions = []string{"", "7", "7:", ":7", "1:2:3", "1:2:k", "1:2:k4294967296", "-1:2", "+1:2", "1: 2", "0x1:2", "1:18446744073709551616", "\x1b[2J:1"}

func TestParsePosition(t *testing.T) {
	p, err := client.ParsePosition("7:9\r\n")
	require.NoError(t, err)
	require.Equal(t, client.Position{Cluster: 7, Time: 9}, p)
	for _, text := range badPositions {
		_, err := client.ParsePosition(text)
		require.ErrorContains(t, err, "CLUSTER:TIMESTAMP", "%q", text)
	}
}

func FuzzParsePosition(f *testing.F) {
	for _, text := range append(badPositions, "0:0", "18446744073709551615:007") {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := client.ParsePosition(text)
		if err != nil {
			require.Zero(t, p)
			require.NotContains(t, err.Error(), "\x1b")
			require.Less(t, len(err.Error()), 1000)
			return
		}
		encoded, err := json.Marshal(p)
		require.NoError(t, err)
		var again client.Position
		require.NoError(t, json.Unmarshal(encoded, &again))
		require.Equal(t, p, again)
	})
}
