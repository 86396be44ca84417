package members

import (
	"math/rand/v2"
	"time"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// Config is the part of a Group that a seed draws.
type Config struct {
	Members       int
	Lease, Window time.Duration
	Pulse         bool          // false: the members wait for leases to expire, as beside an older release
	LossPerMille  int           // of the requests to the metadata store, outside of faults
	Think         time.Duration // between two requests of a client, on average
	Settings      settings.Config
}

// Draw draws a Config.
func Draw(r *rand.Rand) Config {
	c := Config{
		Members:      2 + r.IntN(2),
		Lease:        time.Duration(1+r.IntN(3)) * time.Second,
		Window:       time.Duration(1+r.IntN(30)) * 100 * time.Millisecond,
		Pulse:        r.IntN(4) > 0,
		LossPerMille: r.IntN(2) * r.IntN(100),
		Think:        time.Duration(20+r.IntN(200)) * time.Millisecond,
		Settings:     settings.Default(),
	}
	c.Settings.Replication.LocationLabels = []string{"zone", "host"}
	s := &c.Settings.Schedule
	s.PatrolRegionInterval = quantity.Duration(2+r.IntN(5)) * 100 * quantity.Millisecond
	s.MaxStoreDownTime = quantity.Duration(21+r.IntN(10)) * quantity.Second
	s.MaxSnapshotCount = uint64(1 + r.IntN(4))
	s.RegionRestTime = quantity.Duration(r.IntN(2)*r.IntN(15)) * quantity.Second // without it, nothing hides oscillation
	if r.IntN(2) == 0 {
		s.SplitMergeInterval, s.MaxMergeRegionKeys = quantity.Duration(r.IntN(10))*quantity.Second, uint64(1+r.IntN(8))
	}
	return c
}
