package cluster

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Options configures a Cluster.
type Options struct {
	ID          uint64
	MaxReplicas uint32
	KV          storage.KV           // guarded by the term's leader key
	Issued      func(id uint64) bool // reports whether the scheduler has allocated an id

	// Raising is called before the level in force rises: from then on no older scheduler may run on
	// the data directory. May be nil.
	Raising func(level uint64) error

	// KeepsBound says why the regions that meet at a bound must not merge, or returns "". It must not
	// block or call the cluster. May be nil.
	KeepsBound func(bound []byte) string

	Observer Observer // its functions may be nil

	Env    env.Env
	Logger *slog.Logger
}

// Cluster is the model during one term.
type Cluster struct {
	o      Options
	saver  *saver
	newest uint64 // feature.Newest, except in tests of a later release

	replicas atomic.Uint32

	changing env.Mutex // serializes store changes and bootstrap; held during their writes
	raising  uint64    // the highest level whose write has begun; guarded by changing

	mu           sync.RWMutex // guards the fields below; never held during IO
	bootstrapped bool
	recovered    bool // the scheduler's data was lost and rebuilt
	kind         kindMark
	level        uint64 // in force, as it is in storage
	stores       storeList
	forgotten    map[uint64]bool // removed stores; only the id is kept, to reject it
	regions      *regionTree
	splits       []Split // oldest first
}

// Load reads the model from storage. Run must be called for regions to be written.
func Load(ctx context.Context, o Options) (*Cluster, error) {
	c := &Cluster{o: o, newest: feature.Newest, forgotten: make(map[uint64]bool), regions: newRegionTree()}
	c.saver, c.changing = newSaver(o), env.NewMutex(o.Env)
	c.replicas.Store(o.MaxReplicas)
	mark, err := o.KV.Get(ctx, storage.BootstrapPath)
	if err != nil {
		return nil, err
	}
	if mark != nil {
		first, err := storage.DecodeNumber(mark)
		if err != nil {
			return nil, err
		}
		c.bootstrapped, c.recovered = true, first == FirstRegionLost
	}
	if c.kind, err = loadKind(ctx, o.KV, c.bootstrapped); err != nil {
		return nil, err
	}
	if c.level, err = loadLevel(ctx, o.KV); err != nil {
		return nil, err
	}
	if err := storage.Scan(ctx, o.KV, storage.StorePrefix, c.loadStore); err != nil {
		return nil, err
	}
	if err := storage.Scan(ctx, o.KV, storage.RegionPrefix, c.loadRegion); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *Cluster) loadStore(it storage.Item) error {
	m := new(metapb.Store)
	if err := m.Unmarshal(it.Value); err != nil {
		return &storage.Corrupt{Key: it.Key, What: err.Error()}
	}
	if id, err := storage.ParseID(it.Key, storage.StorePrefix); err != nil || id != m.Id {
		return &storage.Corrupt{Key: it.Key, What: fmt.Sprintf("holds store %d", m.Id)}
	}
	if isForgotten(m) {
		c.forgotten[m.Id] = true
		return nil
	}
	c.stores = append(c.stores, &Store{Meta: m, Seen: c.o.Env.Now(), written: m.LastHeartbeat}) // in the order of ids
	return nil
}

// loadRegion is called in the order of region ids. Stored regions overlap after a crash between
// writing the newer one and deleting the older one. The rules for heartbeats resolve the overlap.
func (c *Cluster) loadRegion(it storage.Item) error {
	m := new(metapb.Region)
	if err := m.Unmarshal(it.Value); err != nil {
		return &storage.Corrupt{Key: it.Key, What: err.Error()}
	}
	if id, err := storage.ParseID(it.Key, storage.RegionPrefix); err != nil || id != m.Id {
		return &storage.Corrupt{Key: it.Key, What: fmt.Sprintf("holds region %d", m.Id)}
	}
	if err := checkDescriptor(m); err != nil {
		return &storage.Corrupt{Key: it.Key, What: err.Error()}
	}
	gone, err := c.regions.put(&Region{Meta: m, Cut: c.o.Env.Now()})
	if err != nil {
		c.saver.forget(m.Id)
		return nil
	}
	for _, r := range gone {
		c.saver.forget(r.ID())
	}
	return nil
}

// Run writes changed regions until ctx ends. It then writes the remaining changes and the
// times of the stores' last heartbeats.
func (c *Cluster) Run(ctx context.Context) {
	c.saver.run(ctx)
	last, cancel := env.WithTimeout(context.WithoutCancel(ctx), c.o.Env, savePatience)
	defer cancel()
	if err := c.saveHeartbeats(last, func(*Store, time.Duration) bool { return true }); err != nil && !errors.Is(err, storage.ErrGuardLost) {
		c.o.Logger.Warn("cannot save the times of the stores' last heartbeats", "err", err)
	}
}

// ID returns the cluster's id.
func (c *Cluster) ID() uint64 { return c.o.ID }

// Meta returns the cluster's configuration as stores see it, with its kind and level.
func (c *Cluster) Meta() *metapb.Cluster {
	meta := &metapb.Cluster{Id: c.o.ID, MaxPeerCount: c.replicas.Load()}
	extpb.Cluster(meta).AddKind(string(c.Kind()))
	extpb.Cluster(meta).AddLevelInForce(c.Level())
	return meta
}

// Replicas returns the configured number of voters of a region.
func (c *Cluster) Replicas() int { return int(c.replicas.Load()) }

// SetReplicas changes the configured number of voters of a region.
func (c *Cluster) SetReplicas(n uint32) { c.replicas.Store(n) }

// Bootstrapped reports whether the cluster has its first region.
func (c *Cluster) Bootstrapped() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.bootstrapped
}

// Registered reports whether a store has registered. A recovered cluster also knows
// unregistered stores, from the reports of regions.
func (c *Cluster) Registered(id uint64) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	s := c.stores.get(id)
	return s != nil && s.Registered()
}

// Locate finds a store for a client, which needs its address.
func (c *Cluster) Locate(id uint64) (*Store, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	switch s := c.stores.get(id); {
	case s != nil && (s.Registered() || s.Removed()):
		return s, nil
	case c.recovered && c.o.Issued(id) && !c.forgotten[id]:
		return nil, &NotRegistered{Store: id}
	}
	return nil, &StoreNotFound{Store: id}
}

// DownPeers returns the peers of a region that clients must avoid: peers that the leader
// reports as down, quarantined peers, and peers on stores that have not registered since a
// recovery. Without such a store's address, a client would give up on the whole region.
func (c *Cluster) DownPeers(r *Region) []*pdpb.PeerStats {
	c.mu.RLock()
	defer c.mu.RUnlock()
	down := slices.Clip(r.DownPeers)
	for _, p := range r.Meta.Peers {
		s := c.stores.get(p.StoreId)
		missing := c.recovered && (s == nil || !s.Registered())
		if !missing && (s == nil || !slices.Contains(s.Damaged, p.Id)) {
			continue
		}
		if !slices.ContainsFunc(r.DownPeers, func(d *pdpb.PeerStats) bool { return d.GetPeer().GetId() == p.Id }) {
			down = append(down, &pdpb.PeerStats{Peer: p})
		}
	}
	return down
}

// AwaitsStores reports whether the scheduler was recovered and no store has registered
// since. Region reports add stores only after the first registration.
func (c *Cluster) AwaitsStores() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.recovered && len(c.stores) == 0
}

// Store returns the store with the given id.
func (c *Cluster) Store(id uint64) (*Store, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	switch s := c.stores.get(id); {
	case s != nil:
		return s, nil
	case c.forgotten[id]:
		return nil, &StoreRemoved{Store: id}
	}
	return nil, &StoreNotFound{Store: id}
}

// Stores lists all stores by id. The caller must not change the list.
func (c *Cluster) Stores() []*Store {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.stores
}

// Region finds a region by its id, nil if it is unknown.
func (c *Cluster) Region(id uint64) *Region {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.regions.get(id)
}

// RegionAt returns the region that holds a key, nil in a gap.
func (c *Cluster) RegionAt(key []byte) *Region {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.regions.at(key)
}

// RegionBefore returns the region before the one that holds a key.
func (c *Cluster) RegionBefore(key []byte) *Region {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.regions.before(key)
}

// Scan returns the regions that overlap [start, end), in order. An empty end means no
// upper bound, and a limit of 0 means no limit.
func (c *Cluster) Scan(start, end []byte, limit int) []*Region {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.regions.scan(start, end, limit)
}

// Regions yields all regions of the current model, in the order of their keys.
func (c *Cluster) Regions() iter.Seq[*Region] { return c.View().Regions() }

// RegionCount returns the number of known regions.
func (c *Cluster) RegionCount() int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.regions.total.Regions
}
