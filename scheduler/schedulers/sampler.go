package schedulers

import (
	"iter"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// A turn looks at sampleSize leaders or followers of at most maxStores stores, whatever the size of
// the cluster.
const (
	sampleSize = 24
	maxStores  = 8
)

// sampler walks through the regions of stores, a few at a time, and so reaches all of them. The zero
// value is ready.
type sampler struct {
	leaders, followers map[uint64]uint64    // by store: the region that was looked at last
	barren             map[uint64]time.Time // by store: until when it is skipped
}

func (p *sampler) leadersOf(v *cluster.View, store uint64) iter.Seq[*cluster.Region] {
	return sample(&p.leaders, store, v.Leaders)
}

func (p *sampler) followersOf(v *cluster.View, store uint64) iter.Seq[*cluster.Region] {
	return sample(&p.followers, store, v.Followers)
}

func sample(last *map[uint64]uint64, store uint64, from func(store, after uint64) iter.Seq[*cluster.Region]) iter.Seq[*cluster.Region] {
	if *last == nil {
		*last = make(map[uint64]uint64)
	}
	return func(yield func(*cluster.Region) bool) {
		n := 0
		for r := range from(store, (*last)[store]) {
			(*last)[store] = r.ID()
			if n++; !yield(r) || n == sampleSize {
				return
			}
		}
	}
}

// search returns the first proposal that try makes for one of the stores. A store without one is
// skipped until the others have had their turn, unless try reports that it only waits for a limit.
func (p *sampler) search(now time.Time, stores []scored, try func(scored) (found *Proposal, waits bool)) *Proposal {
	if p.barren == nil {
		p.barren = make(map[uint64]time.Time)
	}
	tried := 0
	for _, store := range stores {
		if now.Before(p.barren[store.id]) {
			continue
		}
		found, waits := try(store)
		if !waits && found == nil {
			p.barren[store.id] = now.Add(time.Duration(len(stores)/maxStores) * time.Second)
		}
		if tried++; found != nil || tried == maxStores {
			return found
		}
	}
	return nil
}
