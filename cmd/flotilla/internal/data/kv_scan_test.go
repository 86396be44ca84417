package data

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/testcluster"
)

// lineCounter counts lines, and calls before ahead of each write.
type lineCounter struct {
	before func()
	lines  int
}

func (c *lineCounter) Write(p []byte) (int, error) {
	c.before()
	c.lines += bytes.Count(p, []byte("\n"))
	return len(p), nil
}

// The keys are deleted when the output begins, so the scan prints only those that it had in memory.
func TestARawScanHoldsFewLargeValues(t *testing.T) {
	const keys, valueBytes = 24, 512 << 10
	cluster := testcluster.Start(t, testcluster.Stores(1), testcluster.Raw())
	for i := range keys {
		require.NoError(t, cluster.Client().Put(t.Context(), fmt.Append(nil, "k", i), bytes.Repeat([]byte("v"), valueBytes)))
	}

	out := lineCounter{before: sync.OnceFunc(func() {
		require.NoError(t, cluster.Client().DeleteRange(t.Context(), []byte("k"), []byte("l")))
	})}
	args := []string{"kv", "scan", "--scheduler", cluster.Endpoint(), "--timeout", "2m"}
	require.Zero(t, command.Run(root, args, &out, io.Discard))
	require.NotZero(t, out.lines)
	require.LessOrEqual(t, out.lines*valueBytes, 4<<20)
}
