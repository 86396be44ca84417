package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// release is what the store reports in place of a release of Flotilla.
const release = "my-store"

// identity is a store's durable place in its cluster.
type identity struct {
	Cluster, Store uint64
	Joined         bool // the store may have run, so it must not create the first region again
}

func (h *host) saveIdentity() { h.disk.commit(change{identityBucket, keyOf(0), h.id}) }

// join registers the store. In a new cluster it waits for the first region, and writes this store's
// replica of it to the disks. A crash may interrupt it anywhere.
func (h *host) join(ctx context.Context) error {
	self, err := h.register(ctx)
	if err != nil || h.id.Joined {
		return err
	}
	slog.Info("joining the cluster; a new one first waits for a store for each replica", "store", self.Id)
	var first *metapb.Region
	for pause := time.Tick(h.tick); first == nil; <-pause {
		if first, err = h.firstRegion(ctx, self); err != nil {
			return err
		}
	}
	// A region that has changed since its creation reaches this store as a snapshot.
	if p := region.PeerOn(first, self.Id); p != nil && region.EpochOf(first) == (region.Epoch{ConfVer: 1, Version: 1}) {
		log, batch := machine.Bootstrap(first, p.Id)
		h.logs.Write(p.Id, log)
		h.engine.Write(batch)
		h.engine.Sync()
	}
	h.id.Joined = true
	h.saveIdentity()
	return nil
}

func (h *host) register(ctx context.Context) (*metapb.Store, error) {
	stores, err := h.client.GetAllStores(ctx)
	if err != nil {
		return nil, err
	}
	for _, other := range stores {
		if storefacts.Release(other.XXX_unrecognized) != release {
			return nil, fmt.Errorf("store %d at %s is not a %s, and their logs have different formats: start a new scheduler", other.Id, other.Address, release)
		}
	}
	if h.id.Store == 0 {
		if h.id.Store, err = h.client.AllocID(ctx, 1); err != nil {
			return nil, err
		}
		h.id.Cluster = h.client.ClusterID()
		h.saveIdentity()
	}
	if err := h.learnKind(ctx); err != nil {
		return nil, err
	}
	self := &metapb.Store{
		Id: h.id.Store, Address: h.addr, StatusAddress: h.statusAddr, Version: node.TiKVVersion, StartTimestamp: h.started.Unix(),
		XXX_unrecognized: storefacts.AppendRelease(kind.Append(kind.AppendLevel(nil, kind.Level), h.knownKind()), release),
	}
	return self, h.client.PutStore(ctx, self)
}

// firstRegion returns the region with the lowest keys, or nil if there is none yet.
func (h *host) firstRegion(ctx context.Context, self *metapb.Store) (*metapb.Region, error) {
	found, err := h.client.GetRegion(ctx, nil)
	if errors.As(err, new(*client.NotBootstrapped)) {
		return nil, h.bootstrap(ctx, self)
	}
	if found == nil {
		return nil, err
	}
	return found.Meta, nil
}

// bootstrap proposes the first region, once there is a store for each of its replicas. The scheduler
// accepts one proposal.
func (h *host) bootstrap(ctx context.Context, self *metapb.Store) error {
	config, err := h.client.GetClusterConfig(ctx)
	if err != nil {
		return err
	}
	stores, err := h.client.GetAllStores(ctx)
	if err != nil || len(stores) < int(config.MaxPeerCount) {
		return err
	}
	slices.SortFunc(stores, func(a, b *metapb.Store) int { return cmp.Compare(a.Id, b.Id) })
	if stores[0].Id != self.Id {
		return nil
	}
	id, err := h.client.AllocID(ctx, 1+config.MaxPeerCount)
	if err != nil {
		return err
	}
	first := &metapb.Region{Id: id, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
	for i, store := range stores[:config.MaxPeerCount] {
		first.Peers = append(first.Peers, &metapb.Peer{Id: id + 1 + uint64(i), StoreId: store.Id})
	}
	if err := h.client.Bootstrap(ctx, self, first); !errors.As(err, new(*client.AlreadyBootstrapped)) {
		return err
	}
	return nil
}
