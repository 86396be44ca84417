package admin

import (
	"strings"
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

func TestAShortenedLifeIsShown(t *testing.T) {
	var out strings.Builder
	printGC(&out, &admin.GC{LifeTime: "24h0m0s", ShortenedTo: "3h0m0s"})
	require.Contains(t, out.String(), "24h0m0s\nshortened to:     3h0m0s, because a client or the promotion of a standby")
}
