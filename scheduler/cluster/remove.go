package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// RemoveStore marks a store as leaving. Its replicas move away, and then FinishRemovals completes
// the removal. A store that is up may leave only if enough others remain for its replicas.
// A silent store may always leave, so that its replacement can reuse its address.
func (c *Cluster) RemoveStore(ctx context.Context, id uint64) error {
	return c.changeStore(ctx, id, func(s *Store) error {
		if others := c.staying(id); others < c.Replicas() && s.Health(c.o.Env.Now()) == Up && !s.Leaving() && !s.Staged() {
			return &BadStore{Store: id, Why: fmt.Sprintf("cannot be removed: the number of replicas is %d, and only %d of the other stores would remain up; "+
				"add a store first, or, if this one is dead, wait %s for %v", c.Replicas(), others, phrase.UntilSilent, DisconnectedAfter)}
		}
		s.Meta.State, s.Meta.NodeState = metapb.StoreState_Offline, metapb.NodeState_Removing
		return nil
	})
}

// KeepStore cancels a removal in progress.
func (c *Cluster) KeepStore(ctx context.Context, id uint64) error {
	return c.changeStore(ctx, id, func(s *Store) error {
		s.Meta.State, s.Meta.NodeState = metapb.StoreState_Up, metapb.NodeState_Serving
		return nil
	})
}

// FinishRemovals turns the leaving stores that hold no replicas into tombstones, and returns their ids.
func (c *Cluster) FinishRemovals(ctx context.Context) (removed []uint64, err error) {
	for _, s := range c.Stores() {
		if !s.Leaving() || !c.emptied(s) {
			continue
		}
		kept := false
		if err := c.changeStore(ctx, s.Meta.Id, func(s *Store) error {
			if kept = !s.Leaving(); !kept { // KeepStore may have come first
				s.Meta.State, s.Meta.NodeState = metapb.StoreState_Tombstone, metapb.NodeState_Removed
			}
			return nil
		}); err != nil {
			return removed, err
		}
		if !kept {
			removed = append(removed, s.Meta.Id)
		}
	}
	return removed, nil
}

// Destroy turns lost stores into tombstones, even if they hold replicas.
func (c *Cluster) Destroy(ctx context.Context, lost []uint64) error {
	for _, id := range lost {
		err := c.changeStore(ctx, id, func(s *Store) error {
			s.Meta.State, s.Meta.NodeState, s.Meta.PhysicallyDestroyed = metapb.StoreState_Tombstone, metapb.NodeState_Removed, true
			return nil
		})
		if err != nil && !errors.As(err, new(*StoreRemoved)) {
			return err
		}
	}
	return nil
}

// ForgetRemoved drops the records of removed stores. Their ids remain rejected and are
// never reused. It skips the stores that regions still name, and returns both lists.
func (c *Cluster) ForgetRemoved(ctx context.Context) (forgotten, named []uint64, err error) {
	c.changing.Lock()
	defer c.changing.Unlock()
	forgotten, named = []uint64{}, []uint64{}
	for _, s := range c.Stores() {
		switch id := s.Meta.Id; {
		case !s.Removed():
		case c.holds(id):
			named = append(named, id)
		default:
			if err := c.forget(ctx, id); err != nil {
				return forgotten, named, err
			}
			forgotten = append(forgotten, id)
		}
	}
	return forgotten, named, nil
}

// forget reduces a removed store's record to its id. REQUIRES: c.changing.
func (c *Cluster) forget(ctx context.Context, id uint64) error {
	op, err := storeOp(&metapb.Store{Id: id, State: metapb.StoreState_Tombstone, NodeState: metapb.NodeState_Removed})
	if err != nil {
		return err
	}
	if err := storage.Replace(ctx, c.o.KV, op); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stores = c.stores.without(id)
	c.o.Observer.store(id, nil)
	c.forgotten[id] = true
	return nil
}

// isForgotten distinguishes a forgotten store from a removed one, which has a version.
func isForgotten(m *metapb.Store) bool {
	return m.State == metapb.StoreState_Tombstone && m.Version == ""
}

func (c *Cluster) holds(store uint64) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.regions.byStore.tally(store).Regions > 0
}

// emptied reports whether a store is known to hold no replica. The regions that a term loads may
// lack the newest replicas, so their word counts only once leaders have reported them, or have had
// the time in which a store turns silent. A recovered scheduler may lack whole regions.
func (c *Cluster) emptied(s *Store) bool {
	v := c.View()
	empty := v.Tally(s.Meta.Id).Regions == 0
	reported := empty && v.Total().Leaders == v.Total().Regions && c.KnowsAllStores()
	sure := reported || s.Health(v.Now) != Up || s.Stats != nil && s.Stats.RegionCount == 0
	return sure && empty
}

// staying counts the other stores that are up, and neither leaving nor staged. REQUIRES: c.changing.
func (c *Cluster) staying(but uint64) (n int) {
	for _, s := range c.Stores() {
		if s.Meta.Id != but && s.Health(c.o.Env.Now()) == Up && !s.Leaving() && !s.Staged() {
			n++
		}
	}
	return n
}

// changeStore writes a changed descriptor to storage, and then to the model.
func (c *Cluster) changeStore(ctx context.Context, id uint64, change func(*Store) error) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	known, err := c.Store(id)
	if err != nil {
		return err
	}
	if known.Removed() {
		return &StoreRemoved{Store: id}
	}
	meta := *known.Meta
	if err := change(&Store{Meta: &meta, Seen: known.Seen}); err != nil {
		return err
	}
	op, err := storeOp(&meta)
	if err != nil {
		return err
	}
	if err := storage.Replace(ctx, c.o.KV, op); err != nil {
		return err
	}
	c.noteWritten(meta)
	return nil
}

// noteWritten puts a descriptor that storage has taken into the model. REQUIRES: c.changing.
func (c *Cluster) noteWritten(meta metapb.Store) {
	c.mu.Lock()
	defer c.mu.Unlock()

	changed := *c.stores.get(meta.Id) // a heartbeat may have come meanwhile
	changed.written, meta.LastHeartbeat = meta.LastHeartbeat, changed.Meta.LastHeartbeat
	raisePosition(&meta, extpb.Store(changed.Meta).Position())
	changed.Meta = &meta
	c.putStore(&changed)
}
