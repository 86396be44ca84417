package access

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

func TestTheOldestCallerWithoutAStreamIsForgotten(t *testing.T) {
	var table seenTable
	now, streaming := time.Unix(0, 0), keyspace.Caller{User: "streaming", Serial: "f"}
	table.note(streaming, now, +1)
	for i := range maxSeen {
		now = now.Add(time.Second)
		table.note(keyspace.Caller{Serial: fmt.Sprint(i)}, now, 0)
	}
	require.Len(t, table.list(now), maxSeen)
	require.Zero(t, table.callers[keyspace.Caller{Serial: "0"}])
	require.Len(t, table.list(now.Add(seenFor)), 1)
	table.note(streaming, now, -1)
	require.Empty(t, table.list(now.Add(seenFor)))
}
