package extpb

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNamesOfHoldsArePinned(t *testing.T) {
	for name, followed := range map[string]bool{"backup-chain-id": false, "backup-follow-id": true} {
		require.Equal(t, name, HoldName("id", followed))
		chain, is := ParseHoldName(name)
		require.Equal(t, []any{"id", followed}, []any{chain, is})
	}
	chain, _ := ParseHoldName("backup-20261229T025642.427Z-6ad8f45c")
	require.Empty(t, chain)
}
