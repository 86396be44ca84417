package finding

import (
	"math"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// A disk is filling if little of it is left, or if it is low on space and will be full soon. The
// available space does not include the store's reserve, so writes stop when it reaches 0.
const (
	littleSpace = 0.05
	fullSoon    = 24 * time.Hour

	// recoveryMargin multiplies the thresholds while a disk is filling, so that one which stays near a
	// threshold causes one finding.
	recoveryMargin = 1.5

	// A rate needs the samples of at least minTrend, and uses those of the last maxTrend.
	sampleEvery = time.Minute
	minTrend    = 20 * time.Minute
	maxTrend    = 2 * time.Hour
)

// diskTrend is the recent history of a store's available space.
type diskTrend struct {
	samples []diskSample // the oldest first
	filling bool
}

type diskSample struct {
	at        time.Time
	available uint64
}

// followDisks updates t.disks.
func (t *Tracker) followDisks(v *cluster.View) {
	disks := make(map[uint64]diskTrend, len(v.Stores))
	for _, s := range v.Stores {
		if s.Stats.GetCapacity() > 0 {
			d := t.disks[s.Meta.Id]
			d.update(v.Now, s.Stats.Available, s.Stats.Capacity)
			disks[s.Meta.Id] = d
		}
	}
	t.disks = disks
}

func (d *diskTrend) update(now time.Time, available, capacity uint64) {
	d.samples = slices.DeleteFunc(d.samples, func(s diskSample) bool { return now.Sub(s.at) > maxTrend || s.at.After(now) })
	if n := len(d.samples); n == 0 || now.Sub(d.samples[n-1].at) >= sampleEvery {
		d.samples = append(d.samples, diskSample{now, available})
	}

	margin := 1.0
	if d.filling {
		margin = recoveryMargin
	}
	share := float64(available) / float64(capacity)
	soon := share < margin*placement.LowSpace && d.secondsLeft(available) < margin*fullSoon.Seconds()
	d.filling = soon || share < margin*littleSpace
}

// secondsLeft returns how long some space lasts at the recent rate, which may be for ever. It compares
// the peaks of the older and the newer samples, because compactions take space and soon return it.
func (d *diskTrend) secondsLeft(available uint64) float64 {
	first, middle, last := 0, len(d.samples)/2, len(d.samples)-1
	older, newer := peak(d.samples[:middle]), peak(d.samples[middle:])
	if newer >= older || d.samples[last].at.Sub(d.samples[first].at) < minTrend {
		return math.Inf(1)
	}

	rate := float64(older-newer) / d.samples[middle].at.Sub(d.samples[first].at).Seconds()
	return float64(available) / rate
}

func peak(samples []diskSample) (available uint64) {
	for _, s := range samples {
		available = max(available, s.available)
	}
	return available
}

// filling observes the disk of a store that still accepts writes.
func (o *observer) filling(s *cluster.Store) {
	id := s.Meta.Id
	d := o.disks[id]
	if !d.filling {
		return
	}

	forecast := ""
	if left := d.secondsLeft(s.Stats.Available); left < recoveryMargin*fullSoon.Seconds() {
		forecast = ", which is about " + span(time.Duration(left)*time.Second) + " at the recent rate"
	}
	o.add(diskFilling, theStore(id), showStore(id),
		"the disk of store %d is filling: %v of %v are left before it rejects writes%s, so enlarge the disk, add a store or delete data",
		id, quantity.Size(s.Stats.Available).Rounded(), quantity.Size(s.Stats.Capacity).Rounded(), forecast)
}
