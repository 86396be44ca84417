package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// How a store joins a cluster and the cluster gets its first region. There is no
// time at which data has one copy:
//
//  1. A new store takes an id and writes it down durably (identify).
//  2. It registers; the scheduler takes stores before there is any region.
//  3. When as many stores have registered as a region has replicas, the one with
//     the smallest id makes the first region, with a peer on each of them, and
//     asks the scheduler to accept it. One such request wins.
//  4. Each store that the accepted region names makes its peer of it, from the
//     same initial state. The winner's peer stands for election at once.
//
// Any step may be repeated after a crash: ids are allocated again, registering and
// making the peer are idempotent, and step 4 reads the region from the scheduler.

// AddressTaken means that another store has this store's address. If the directory is empty,
// that is most likely this store before it lost its directory, and must be removed first.
type AddressTaken struct {
	Addr  string
	Store uint64 // the store at that address
	Ours  uint64 // 0 for a store that has no id yet
	Dir   string
}

func (e *AddressTaken) Error() string {
	if e.Ours == 0 {
		return fmt.Sprintf("address %s: registered by store %d, but the data directory %s is empty", e.Addr, e.Store, e.Dir)
	}
	return fmt.Sprintf("address %s: store %d answers there, this is store %d", e.Addr, e.Store, e.Ours)
}

// Code returns "already_in_use".
func (e *AddressTaken) Code() string { return errcode.AlreadyInUse }

// Advice returns what the operator can try.
func (e *AddressTaken) Advice() string {
	if e.Ours != 0 {
		return "an --addr or --advertise-addr that leads to this store"
	}
	return fmt.Sprintf("if the disk of store %d is lost, flotilla store remove %[1]d, and restart this store; "+
		"otherwise restore its directory, or choose another --addr", e.Store)
}

// Removed means that the store was removed from its cluster.
type Removed struct{ Store uint64 }

func (e *Removed) Error() string {
	return fmt.Sprintf("store %d: was removed from its cluster", e.Store)
}

// Code returns "not_a_member".
func (e *Removed) Code() string { return errcode.NotAMember }

// Advice returns what the operator can try.
func (e *Removed) Advice() string { return "start a new store in an empty --data-dir" }

const (
	pollFirst       = 20 * time.Millisecond
	pollLast        = time.Second
	waitLogInterval = 10 * time.Second // between two log lines of a waiting store
)

// identify returns the store's identity. For a new store it allocates and persists one.
func identify(ctx context.Context, s Scheduler, d *dataDir, engine, addr string) (ident, error) {
	stores, err := listStores(ctx, s, d)
	if err != nil {
		return ident{}, err
	}
	if d.ident != nil {
		return *d.ident, nil
	}
	for _, other := range stores {
		if other.Address == addr && other.State == metapb.StoreState_Up { // the scheduler decides about a store that is leaving
			return ident{}, &AddressTaken{Addr: addr, Store: other.Id, Dir: d.Path()}
		}
	}
	cluster, err := s.GetClusterConfig(ctx)
	if err != nil {
		return ident{}, errors.WithMessage(err, "ask for the kind of the cluster")
	}
	id, err := s.AllocID(ctx, 1)
	if err != nil {
		return ident{}, errors.WithMessage(err, "allocate a store id")
	}
	fresh := ident{cluster: s.ClusterID(), store: id, engine: engine, kind: kind.Raw, upgraded: kind.InForce(cluster.XXX_unrecognized) >= kind.Level}
	if k := kind.Of(cluster.XXX_unrecognized); k.Valid() { // older schedulers have raw clusters
		fresh.kind = k
	}
	return fresh, d.claim(fresh)
}

// listStores returns all stores of the cluster, and an error if it is not the directory's.
func listStores(ctx context.Context, s Scheduler, d *dataDir) ([]*metapb.Store, error) {
	stores, err := s.GetAllStores(ctx)
	var other *client.ClusterMismatch
	if errors.As(err, &other) && d.ident != nil {
		return nil, &OtherCluster{Dir: d.Path(), Ours: d.ident.cluster, Scheduler: other.Found}
	}
	return stores, errors.WithMessage(err, "list the stores")
}

// register registers this store with the scheduler, and persists the addresses of all stores.
func register(ctx context.Context, s Scheduler, a *addresses, self *metapb.Store, stores []*metapb.Store) error {
	err := s.PutStore(ctx, self)
	var removed *client.StoreRemoved
	if errors.As(err, &removed) {
		return &Removed{Store: self.Id}
	}
	if err != nil {
		return errors.WithMessagef(err, "store %d: register", self.Id)
	}
	return a.note(append(stores, self)...)
}

// mustNotRun reports whether an error of registration must stop the store.
func mustNotRun(err error) bool {
	return errors.As(err, new(*OtherCluster)) || errors.As(err, new(*AddressTaken)) || errors.As(err, new(*RunsAlready)) || errors.As(err, new(*Removed)) ||
		errors.As(err, new(*OldDisk))
}

// joiner bootstraps the first region.
type joiner struct {
	scheduler Scheduler
	self      *metapb.Store
	bootstrap func(r *metapb.Region, campaign bool) error // of the store
	sleep     func(context.Context, time.Duration) error
	log       *slog.Logger // nil: silent

	waiting string // the reason for waiting, as of the last try
}

// join returns when the cluster has its first region and this store has created its initial
// replica, if it gets one.
func (j *joiner) join(ctx context.Context) error {
	silent := time.Duration(0)
	for pause := pollFirst; ; pause = min(pause*5/4, pollLast) {
		done, err := j.try(ctx)
		if done || err != nil {
			return err
		}
		if err := j.sleep(ctx, pause); err != nil {
			return err
		}
		if silent += pause; silent >= waitLogInterval && j.log != nil {
			j.log.Info("waiting for the first region", "waits_for", j.waiting)
			silent = 0
		}
	}
}

func (j *joiner) try(ctx context.Context) (done bool, err error) {
	bootstrapped, err := j.scheduler.IsBootstrapped(ctx)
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
func (j *joiner) proposeRegion(ctx context.Context) (won bool, err error) {
	members, err := j.founders(ctx)
	if err != nil || len(members) == 0 {
		return false, err
	}
	if members[0] != j.self.Id {
		j.waiting = fmt.Sprintf("store %d, which has the smallest id, to make the region", members[0])
		return false, nil
	}
	first, err := j.scheduler.AllocID(ctx, uint32(len(members))+1)
	if err != nil {
		return false, err
	}
	r := &metapb.Region{Id: first, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
	for i, store := range members {
		r.Peers = append(r.Peers, &metapb.Peer{Id: first + 1 + uint64(i), StoreId: store})
	}
	err = j.scheduler.Bootstrap(ctx, j.self, r)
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
func (j *joiner) founders(ctx context.Context) ([]uint64, error) {
	cluster, err := j.scheduler.GetClusterConfig(ctx)
	if err != nil {
		return nil, err
	}
	stores, err := j.scheduler.GetAllStores(ctx)
	if err != nil {
		return nil, err
	}
	replicas := max(1, int(cluster.GetMaxPeerCount()))
	var ids []uint64
	for _, s := range stores {
		if s.State == metapb.StoreState_Up {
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
func (j *joiner) createPeer(ctx context.Context, campaign bool) (done bool, err error) {
	found, err := j.scheduler.GetRegion(ctx, nil)
	var not *client.NotBootstrapped
	if errors.As(err, &not) || err == nil && found == nil {
		j.waiting = "the scheduler to show the region it has accepted"
		return false, nil
	}
	if err != nil {
		return false, err
	}
	r := found.Meta
	if region.EpochOf(r) != (region.Epoch{ConfVer: 1, Version: 1}) || region.PeerOn(r, j.self.Id) == nil {
		return true, nil
	}
	return true, j.bootstrap(r, campaign)
}
