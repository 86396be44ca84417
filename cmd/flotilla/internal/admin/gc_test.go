package admin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

func TestRenewingAHoldKeepsItsTime(t *testing.T) {
	hold := func(kind safepoint.Kind, name string, at uint64) (h admin.Hold) {
		h.Kind, h.Name, h.At.Timestamp = string(kind), name, at
		return h
	}
	state := &admin.GC{Holds: []admin.Hold{
		hold(safepoint.GlobalBarrier, "backup", 70), hold(safepoint.Barrier, "backup", 50), hold(safepoint.Service, "cdc", 0),
	}}
	state.Now.Timestamp = 100
	for name, want := range map[string]uint64{"backup": 50, "cdc": 1, "new": 100} {
		require.Equal(t, want, heldAt(state, name), name)
	}
}
