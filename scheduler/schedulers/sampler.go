package schedulers

import (
	"iter"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// A turn looks at sampleSize leaders or followers of at most maxStores stores, whatever the size of
// the cluster.
const (
	sampleSize = 24
	maxStores  = 8
)

// Sweep returns how many calls of Propose without a proposal it takes to look at so many stores.
func Sweep(stores int) int { return stores/maxStores + 1 }

// maxPassed is how many regions a sample passes over before they count towards its size.
const maxPassed = 512

// sampler walks through the regions of stores, a few at a time, and so reaches all of them. The zero
// value is ready.
type sampler struct {
	leaders, followers map[uint64]uint64 // by store: the region that was looked at last
	barren             map[uint64]barren // by store
	found              time.Time         // the last proposal
}

// barren says when a store last yielded no proposal, and how long it is skipped for that.
type barren struct {
	at   time.Time
	skip time.Duration
}

// The times for which a store is skipped. The longest grows with the number of stores.
const (
	minSkip = 100 * time.Millisecond
	maxSkip = 8 * time.Second
)

func (p *sampler) leadersOf(v *cluster.View, store uint64) iter.Seq[*cluster.Region] {
	return sample(&p.leaders, store, v.Leaders, nil)
}

func (p *sampler) followersOf(v *cluster.View, store uint64) iter.Seq[*cluster.Region] {
	return sample(&p.followers, store, v.Followers, nil)
}

// replicasOf returns a sample of a store's followers, and one of its leaders. They pass over the
// regions for which useless, if it is not nil, returns true.
func (p *sampler) replicasOf(v *cluster.View, store uint64, useless func(*cluster.Region) bool) []iter.Seq[*cluster.Region] {
	return []iter.Seq[*cluster.Region]{sample(&p.followers, store, v.Followers, useless), sample(&p.leaders, store, v.Leaders, useless)}
}

func sample(last *map[uint64]uint64, store uint64, from func(store, after uint64) iter.Seq[*cluster.Region], useless func(*cluster.Region) bool) iter.Seq[*cluster.Region] {
	if *last == nil {
		*last = make(map[uint64]uint64)
	}
	return func(yield func(*cluster.Region) bool) {
		n, passed := 0, 0
		for r := range from(store, (*last)[store]) {
			(*last)[store] = r.ID()
			if useless != nil && passed < maxPassed && useless(r) {
				passed++
				continue
			}
			if n++; !yield(r) || n == sampleSize {
				return
			}
		}
	}
}

// search returns the first proposal that try makes for one of the stores. A store without one is
// skipped for a while, unless try reports that it only waits for a limit. That gives the other stores
// their turn, and saves the effort where labels or disks keep stores unequal permanently. fault says what is
// wrong with the stores.
func (p *sampler) search(now time.Time, stores []scored, fault string, why *verdict.List, try func(scored) (found *Proposal, waits bool)) *Proposal {
	if p.barren == nil {
		p.barren = make(map[uint64]barren)
	}
	tried, longest := 0, maxSkip+time.Duration(len(stores)/maxStores)*time.Second
	for _, store := range stores {
		b := p.barren[store.id]
		if now.Before(b.at.Add(b.skip)) {
			if why != nil { // the arguments would be allocated
				why.Add(0, store.id, "store %d %s, but no move was found %v ago", store.id, fault, now.Sub(b.at).Round(time.Second))
			}
			continue
		}
		found, waits := try(store)
		switch {
		case found != nil:
			if delete(p.barren, store.id); now.Sub(p.found) > longest { // something has changed for all stores
				clear(p.barren)
			}
			p.found = now
			return found
		case !waits:
			why.Add(0, store.id, "store %d %s, but no move was found", store.id, fault)
			p.barren[store.id] = barren{now, min(2*b.skip+minSkip, longest)}
		}
		if tried++; tried == maxStores {
			break
		}
	}
	return nil
}
