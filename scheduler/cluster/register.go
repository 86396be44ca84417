package cluster

import (
	"context"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// PutStore registers a new or restarted store. It is allowed before the bootstrap, so that
// the first region can start with all its replicas.
func (c *Cluster) PutStore(ctx context.Context, sent *metapb.Store) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	s, err := c.register(sent)
	if err != nil {
		return err
	}
	if err := c.writeStore(ctx, s.Meta); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.putStore(s)
	return nil
}

// writeStore stores a registration, and the kind and level of the cluster if that decides them.
// REQUIRES: c.changing.
func (c *Cluster) writeStore(ctx context.Context, m *metapb.Store) error {
	op, err := storeOp(m)
	if err != nil {
		return err
	}

	k, err := c.admit(ctx, m)
	if err != nil {
		return err
	}
	if c.Bootstrapped() && k != c.Kind() {
		return c.writeKind(ctx, k, op)
	}
	return storage.Replace(ctx, c.o.KV, op)
}

// admit rejects a store that cannot hold the cluster's data, and returns the kind of the cluster
// with that store. REQUIRES: c.changing.
func (c *Cluster) admit(ctx context.Context, m *metapb.Store) (kind.Kind, error) {
	if err := c.settleLevel(ctx); err != nil {
		return "", err
	}
	if err := c.checkRelease(m); err != nil {
		return "", err
	}

	k, err := kindWith(c.Kind(), m)
	if err != nil {
		return "", err
	}
	return k, c.adoptLevel(ctx, m)
}

// register validates a registration and returns the resulting Store. REQUIRES: c.changing.
func (c *Cluster) register(sent *metapb.Store) (*Store, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	known := c.stores.get(sent.GetId())
	meta, err := registered(sent, known)
	switch {
	case err != nil:
		return nil, err
	case known != nil && known.Removed(), c.forgotten[meta.Id]:
		return nil, &StoreRemoved{Store: meta.Id}
	case known == nil && !c.o.Issued(meta.Id):
		return nil, &BadStore{Store: meta.Id, Why: "this id was not allocated by this cluster"}
	case known == nil && !c.recovered:
		if id := c.storeAt(meta); id != 0 {
			return nil, &BadStore{Store: meta.Id, Why: fmt.Sprintf("address %s belongs to store %d: if that store's disk is lost, "+
				"remove it (flotilla store remove %d), and start this store after the other has been silent for %v", meta.Address, id, id, DisconnectedAfter)}
		}
	}
	s := &Store{Meta: meta, Seen: c.o.Env.Now(), written: meta.LastHeartbeat}
	if known != nil {
		s.Stats, s.Damaged, s.Led = known.Stats, known.Damaged, known.Led
	}
	return s, nil
}

// storeAt returns the id of a store that shares an address with a new store, or 0. It ignores a
// store that is leaving and silent, because the new one may replace it with a new disk.
//
// Known stores are not checked, because they may swap addresses on restart. Until both have
// registered they share an address, and each rejects requests for the other. REQUIRES: c.mu.
func (c *Cluster) storeAt(fresh *metapb.Store) uint64 {
	for _, other := range c.stores {
		gone := other.Removed() || other.Leaving() && other.Health(c.o.Env.Now()) != Up
		if !gone && sharesAddress(fresh, other.Meta) {
			return other.Meta.Id
		}
	}
	return 0
}

func storeOp(m *metapb.Store) (storage.Op, error) {
	data, err := m.Marshal()
	return storage.Put(storage.StorePath(m.Id), data), err
}
