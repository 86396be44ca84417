package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestARecoveryStopsAtALossThatItHasNotShown(t *testing.T) {
	r := &hostRecovery{host: new(survivingHost), removing: []*admin.Store{{}, {}}}
	r.host.store.Regions = []raftstore.RegionStatus{{ID: 1}, {ID: 2, Quarantined: "its checksum differs"}}
	merging, damaged := admin.Plan{Stuck: []admin.StuckRegion{{ID: 1}}}, admin.Plan{Stuck: []admin.StuckRegion{{ID: 2}}}
	require.Empty(t, r.unacceptedLoss(merging))
	require.Contains(t, r.unacceptedLoss(damaged), "only intact replicas")
	require.Contains(t, r.unacceptedLoss(admin.Plan{Gone: []admin.GoneRegion{{}}}), "more than the last writes")
	require.Contains(t, r.unacceptedLoss(admin.Plan{Regions: []admin.PlannedRegion{{Quarantined: true}}}), "quarantined replica")

	r.removing = append(r.removing, new(admin.Store)) // a fourth host is rebooting
	require.Contains(t, r.unacceptedLoss(merging), "removes 3 stores")

	r.removing = nil // the user has accepted that plan
	require.Empty(t, r.unacceptedLoss(damaged))
}

func TestAStoreThatWasDownBeforeTheLossIsNoticed(t *testing.T) {
	heard := time.Unix(1e9, 0)
	h := survivingHost{store: raftstore.Status{StoreID: 2}}
	h.state = survivor.State{LastWrite: heard.Add(5 * time.Minute), Stores: []survivor.Store{{ID: 1}, {ID: 2, LastHeartbeat: heard}}}
	require.Zero(t, h.storeSilentSince())

	h.state.LastWrite = heard.Add(time.Hour)
	require.Equal(t, heard, h.storeSilentSince())
}
