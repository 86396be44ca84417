package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/request"
)

// What the raw limits promise to clients is what a log entry takes.
func TestRawWritesFitAnEntry(t *testing.T) {
	c := DefaultConfig()
	limits, entry := request.DefaultLimits(), c.RaftStore
	require.LessOrEqual(t, limits.WriteKeys, entry.EntryMaxOps)
	require.LessOrEqual(t, limits.BatchBytes, int(entry.EntryMaxBytes))
	require.LessOrEqual(t, limits.KeyBytes, entry.KeyMaxBytes)
}
