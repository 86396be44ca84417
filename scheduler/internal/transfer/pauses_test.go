package transfer

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

func TestEveryPauseThatHoldsRepairsBackIsNamed(t *testing.T) {
	pause := settings.TransferLimit{AtOnce: new(0)}
	for name, c := range map[string]struct {
		store    uint64
		limits   settings.TransferLimits
		want     string
		complete bool
	}{
		"one store":           {2, settings.TransferLimits{Send: pause}, "sending is paused on store 2", false},
		"an earlier release":  {4, settings.TransferLimits{Send: pause, Receive: pause}, "receiving is paused on store 4", false},
		"all stores":          {settings.AllStores, settings.TransferLimits{Receive: pause}, "receiving is paused on stores 1, 2, 3, 4", true},
		"all that can follow": {settings.AllStores, settings.TransferLimits{Send: pause}, "sending is paused on stores 1, 2, 3", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			s.stores[3].Stats = &pdpb.StoreStats{} // store 4 is of an earlier release
			v, err := cluster.NewView(s.now, 3, s.stores, s.region)
			require.NoError(t, err)
			var changes settings.Changes
			require.NoError(t, changes.LimitTransfers(c.store, c.limits))
			set := settings.Default().With(changes)
			require.Equal(t, []string{c.want + ", also for repairs"}, s.List(Input{View: v, Settings: set}, 0).Notes)
			_, complete := Pauses(v, set)
			require.Equal(t, c.complete, complete)
		})
	}
}
