package data

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

func TestATruncatedHistoryDoesNotProveAnExpiry(t *testing.T) {
	state := func(truncated bool, oldest client.Timestamp) string {
		primary := client.History{Truncated: truncated, Records: []client.Record{{Effect: client.EffectPut, Start: oldest, Commit: oldest + 1}}}
		return judgeHolder(client.Lock{Start: 20}, primary, client.TimestampOf(time.Now())).State
	}
	require.Equal(t, txnUnknown, state(true, 30))
	require.Equal(t, txnCommitted, state(true, 20))
	require.Equal(t, txnExpired, state(true, 10))
	require.Equal(t, txnExpired, state(false, 30))
}

func TestAHistoryThatTheStoreHasCutIsAnError(t *testing.T) {
	h := &keyHistory{Records: make([]keyRecord, 3)}
	require.NoError(t, h.checkComplete(0))

	h.Truncated = true
	require.NoError(t, h.checkComplete(3))
	require.ErrorContains(t, h.checkComplete(4), "has sent only 3")
	require.ErrorContains(t, h.checkComplete(0), "has sent only 3")
}
