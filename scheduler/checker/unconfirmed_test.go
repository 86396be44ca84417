package checker_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/checker"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// The configuration says three replicas, and a lost scheduler may have kept five.
func TestUnconfirmedSettingsCostNoReplica(t *testing.T) {
	for _, c := range []struct{ stores, region, want string }{
		{"1 2 3 4 5", "1 2 3 4 5", ""},
		{"1 2 3 4 5x 6", "1 2 3 4 5", "replace-down-replica"},
		{"1 2 3 4 5o 6", "1 2 3 4 5", "replace-offline-replica"},
		{"1 2 3 4 5g 6", "1 2 3 4 5", "replace-damaged-replica"},
		{"1 2 3 4 5x", "1 2 3 4 5", ""},
		{"1 2 3 4 5g", "1 2 3 4 5", ""},
		{"1 2 3g", "1 2 3", "remove-damaged-replica"}, // it is made anew
		{"1 2 3", "1 2", "make-up-replica"},
	} {
		r := region(c.region)
		v, err := cluster.NewView(now, 3, stores(c.stores), r)
		require.NoError(t, err)
		set := settings.Default().With(settings.Changes{})
		set.Unconfirmed = true
		f := placement.NewForecast(v, set, operator.NewController(operator.LimitsOf(set)).Room(v, operator.Repair))
		o, err := checker.Check(f, r, func() (uint64, error) { return 100, nil }, nil)
		require.NoError(t, err)
		name := ""
		if o != nil {
			name = o.Name
		}
		require.Equal(t, c.want, name, "stores %s, region %s", c.stores, c.region)
	}
}
