package firstregion

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/client"
)

const (
	pollFirst       = 20 * time.Millisecond
	pollLast        = time.Second
	waitLogInterval = 10 * time.Second // between two log lines of a waiting store
)

// Scheduler is the part of the scheduler's client that a Joiner uses.
type Scheduler interface {
	AllocID(ctx context.Context, count uint32) (first uint64, err error)
	IsBootstrapped(ctx context.Context) (bool, error)
	Bootstrap(ctx context.Context, store *metapb.Store, region *metapb.Region) error
	GetAllStores(ctx context.Context) ([]*metapb.Store, error)
	GetClusterConfig(ctx context.Context) (*metapb.Cluster, error)
	GetRegion(ctx context.Context, key []byte) (*client.Region, error)
}

// A Joiner takes one registered store through the steps.
type Joiner struct {
	Scheduler Scheduler
	Self      *metapb.Store
	Bootstrap func(r *metapb.Region, campaign bool) error // creates the store's peer
	Sleep     func(context.Context, time.Duration) error
	Logger    *slog.Logger // nil: silent

	waiting string // the reason for waiting, as of the last try
}

// Join returns when the cluster has its first region and this store has created its initial
// replica, if it gets one.
func (j *Joiner) Join(ctx context.Context) error {
	silent := time.Duration(0)
	for pause := pollFirst; ; pause = min(pause*5/4, pollLast) {
		done, err := j.try(ctx)
		if done || err != nil {
			return err
		}
		if err := j.Sleep(ctx, pause); err != nil {
			return err
		}
		if silent += pause; silent >= waitLogInterval && j.Logger != nil {
			j.Logger.Info("waiting for the first region", "waits_for", j.waiting)
			silent = 0
		}
	}
}

func (j *Joiner) try(ctx context.Context) (done bool, err error) {
	bootstrapped, err := j.Scheduler.IsBootstrapped(ctx)
	if err != nil {
		return false, err
	}
	won := false
	if !bootstrapped {
		if won, err = j.proposeRegion(ctx); err != nil || !won {
			return false, err
		}
	}
	return j.createPeer(ctx, won)
}

// proposeRegion proposes the first region if this store has the smallest id, and reports whether
// the scheduler accepted it. Losing to another store is no error.
func (j *Joiner) proposeRegion(ctx context.Context) (won bool, err error) {
	members, err := j.founders(ctx)
	if err != nil || len(members) == 0 {
		return false, err
	}
	if members[0] != j.Self.Id {
		j.waiting = fmt.Sprintf("store %d, which has the smallest id, to make the region", members[0])
		return false, nil
	}
	first, err := j.Scheduler.AllocID(ctx, uint32(len(members))+1)
	if err != nil {
		return false, err
	}
	r := &metapb.Region{Id: first, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
	for i, store := range members {
		r.Peers = append(r.Peers, &metapb.Peer{Id: first + 1 + uint64(i), StoreId: store})
	}
	err = j.Scheduler.Bootstrap(ctx, j.Self, r)
	var already *client.AlreadyBootstrapped
	if errors.As(err, &already) {
		return false, nil
	}
	return err == nil, err
}

// founders returns the sorted ids of the stores for the first region, none while too few have
// registered. The scheduler accepts heartbeats only after that region exists, so a founder may
// be dead unnoticed. If it has the smallest id, the others wait and log it; otherwise the region
// starts with a replica down.
func (j *Joiner) founders(ctx context.Context) ([]uint64, error) {
	cluster, err := j.Scheduler.GetClusterConfig(ctx)
	if err != nil {
		return nil, err
	}
	stores, err := j.Scheduler.GetAllStores(ctx)
	if err != nil {
		return nil, err
	}
	replicas := max(1, int(cluster.GetMaxPeerCount()))
	var ids []uint64
	for _, s := range stores {
		if s.State == metapb.StoreState_Up && !extpb.Store(s).Staged() {
			ids = append(ids, s.Id)
		}
	}
	slices.SortFunc(ids, cmp.Compare)
	if len(ids) < replicas {
		j.waiting = fmt.Sprintf("%d stores to register; there are %d: %v", replicas, len(ids), ids)
		return nil, nil
	}
	return ids[:replicas], nil
}

// createPeer creates this store's peer of the first region, if that still has its initial epoch.
// Otherwise the peer is not created from the initial state: the region's leader sends the data.
func (j *Joiner) createPeer(ctx context.Context, campaign bool) (done bool, err error) {
	found, err := j.Scheduler.GetRegion(ctx, nil)
	var not *client.NotBootstrapped
	if errors.As(err, &not) || err == nil && found == nil {
		j.waiting = "the scheduler to show the region it has accepted"
		return false, nil
	}
	if err != nil {
		return false, err
	}
	r := found.Meta
	if region.EpochOf(r) != (region.Epoch{ConfVer: 1, Version: 1}) || region.PeerOn(r, j.Self.Id) == nil {
		return true, nil
	}
	return true, j.Bootstrap(r, campaign)
}
