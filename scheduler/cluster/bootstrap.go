package cluster

import (
	"context"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// FirstRegionLost replaces the first region's id in the storage of a recovered scheduler,
// which does not know that id.
const FirstRegionLost = 0

// Bootstrap creates the cluster's first region, once. The region must have the configured
// number of replicas, so that data is fully replicated from the start. All must be on
// registered stores; this call registers the requesting store.
func (c *Cluster) Bootstrap(ctx context.Context, sent *metapb.Store, first *metapb.Region) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	if c.Bootstrapped() {
		return ErrAlreadyBootstrapped
	}
	s, err := c.register(sent)
	if err != nil {
		return err
	}
	if err := c.checkFirst(s, first); err != nil {
		return err
	}
	if _, err := c.admit(ctx, s.Meta); err != nil {
		return err
	}
	if err := c.writeBootstrap(ctx, s.Meta, first); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bootstrapped = true
	c.putStore(s)
	r := &Region{Meta: first, Cut: c.o.Env.Now()}
	if _, err := c.regions.put(r); err != nil {
		return err
	}
	c.o.Observer.region(r.ID(), r)
	return nil
}

func (c *Cluster) writeBootstrap(ctx context.Context, s *metapb.Store, first *metapb.Region) error {
	store, err := storeOp(s)
	if err != nil {
		return err
	}
	region, err := regionOp(first)
	if err != nil {
		return err
	}
	k := c.Kind()
	if k == kind.Undecided && (kindOf(s) == kind.Raw || c.hasRawStore()) {
		k = kind.Raw
	}
	revision, err := c.o.KV.Commit(ctx, storage.Txn{
		If: []storage.Cond{{Key: storage.BootstrapPath}},
		Then: []storage.Op{
			storage.Put(storage.BootstrapPath, storage.EncodeNumber(first.Id)), storage.Put(storage.KindPath, []byte(k)), store, region,
			storage.Put(storage.EtcdFormatPath, storage.EncodeNumber(etcdrow.OmittedValuesVersion)),
		},
	})
	if errors.Is(err, storage.ErrConflict) {
		return c.adopt(ctx)
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kind = kindMark{k, revision}
	return nil
}

// adopt loads a bootstrap that an earlier attempt of this term wrote with an unknown outcome.
func (c *Cluster) adopt(ctx context.Context) error {
	fresh, err := Load(ctx, c.o)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bootstrapped, c.kind, c.stores, c.forgotten, c.regions = true, fresh.kind, fresh.stores, fresh.forgotten, fresh.regions
	return ErrAlreadyBootstrapped
}

func (c *Cluster) checkFirst(asking *Store, r *metapb.Region) error {
	if err := checkDescriptor(r); err != nil {
		return err
	}
	bad := func(format string, args ...any) error {
		return &BadRegion{Region: r.Id, Why: fmt.Sprintf(format, args...)}
	}
	switch {
	case len(r.StartKey)+len(r.EndKey) > 0:
		return bad("the first region must hold all keys")
	case r.RegionEpoch.Version != 1 || r.RegionEpoch.ConfVer != 1:
		return bad("the first region must have epoch 1/1")
	case len(r.Peers) != c.Replicas():
		return bad("has %d peers, %d replicas are configured", len(r.Peers), c.Replicas())
	case !c.o.Issued(r.Id):
		return bad("this id was not allocated by this cluster")
	}
	asks := false
	for _, p := range r.Peers {
		switch s, err := c.Store(p.StoreId); {
		case p.Role != metapb.PeerRole_Voter || p.IsWitness:
			return bad("peer %d is not an ordinary voter", p.Id)
		case !c.o.Issued(p.Id):
			return bad("the id of peer %d was not allocated by this cluster", p.Id)
		case p.StoreId == asking.Meta.Id:
			asks = true
		case err != nil:
			return bad("peer %d is on store %d, which is not registered", p.Id, p.StoreId)
		case s.Removed():
			return &StoreRemoved{Store: p.StoreId}
		}
	}
	if !asks {
		return bad("has no peer on store %d, which sent the request", asking.Meta.Id)
	}
	return nil
}
