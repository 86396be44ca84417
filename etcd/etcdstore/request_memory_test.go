package etcdstore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBusyKeyspaceLeavesMemoryToOthers(t *testing.T) {
	const limit = 1 << 20
	m, busy, other := newRequestMemory(limit), new(Store), new(Store)

	var calls []*admission
	for a := m.admit(busy, 1<<10); a != nil; a = m.admit(busy, 1<<10) {
		calls = append(calls, a)
	}
	require.Equal(t, limit/2, m.held[busy])
	require.False(t, calls[0].tryHold(1))

	small, large := m.admit(other, 1<<10), m.admit(other, 1<<10)
	require.True(t, large.tryHold(maxWriteBytes), "one call may exceed the share")
	require.False(t, small.tryHold(maxWriteBytes))

	for _, a := range append(calls, small, large) {
		a.end()
	}
	require.Equal(t, newRequestMemory(limit), m)
}
