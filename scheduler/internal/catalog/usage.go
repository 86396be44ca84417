package catalog

import (
	"context"
	"encoding/json"
	"maps"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
	"github.com/flotillakv/flotilla/scheduler/load"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const (
	sizesPath = "/flotilla/keyspace_sizes"
	saveEvery = time.Minute
)

// Usage is the size and the traffic of a keyspace.
type Usage struct {
	Bytes, Keys uint64 // of one replica, with old versions
	Regions     int
	Load        load.Rates // without the regions that are almost idle
}

// Usage returns the usage of each keyspace that has regions.
func (k *Keeper) Usage() map[uint32]Usage {
	all := make(map[uint32]Usage)
	x, err := k.Index()
	if err != nil || len(x.Keyspaces) == 0 {
		return all
	}
	v, loads := k.o.Cluster.View(), k.o.Loads()
	for id, s := range k.sizes.measure(x, v, 0) {
		all[id] = Usage{Bytes: s.Bytes, Keys: s.Keys, Regions: s.Regions}
	}
	for r := range v.Regions() {
		traffic, busy := loads.Region(r.ID())
		if !busy {
			continue
		}
		if place, within := x.OfRegion(r.Meta.StartKey, r.Meta.EndKey); within && place.Keyspace != nil {
			u := all[place.Keyspace.ID]
			for d := range load.Dims {
				u.Load[d] += traffic.Rates[d]
			}
			all[place.Keyspace.ID] = u
		}
	}
	return all
}

// sizes remembers the sizes of keyspaces. It stores them, because those of regions are not stored.
type sizes struct {
	mu       sync.Mutex // the maps are replaced, never changed
	latest   map[uint32]lifecycle.Size
	known    map[uint32]uint64
	measured time.Time

	// Used only by Run.
	stored map[uint32]uint64
	saved  time.Time
}

func (s *sizes) load(ctx context.Context, kv storage.KV) error {
	item, err := kv.Get(ctx, sizesPath)
	if item != nil && json.Unmarshal(item.Value, &s.stored) == nil {
		s.known = s.stored
	}
	return err
}

// measure returns sizes that are younger than maxAge.
func (s *sizes) measure(x *keyspace.Index, v *cluster.View, maxAge time.Duration) map[uint32]lifecycle.Size {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v.Now.Sub(s.measured).Abs() >= maxAge {
		s.latest, s.measured = lifecycle.Measure(x, v, s.known), v.Now
		s.known = make(map[uint32]uint64)
		for id, size := range s.latest {
			if size.Bytes > 0 {
				s.known[id] = size.Bytes
			}
		}
	}
	return s.latest
}

func (s *sizes) save(ctx context.Context, kv storage.KV, now time.Time) error {
	s.mu.Lock()
	known := s.known
	s.mu.Unlock()
	if now.Sub(s.saved) < saveEvery || maps.Equal(known, s.stored) {
		return nil
	}
	text, _ := json.Marshal(known) // numbers cannot fail
	err := storage.Replace(ctx, kv, storage.Put(sizesPath, text))
	if s.saved = now; err == nil {
		s.stored = known
	}
	return err
}
