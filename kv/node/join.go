package node

import (
	"context"
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/client"
)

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

// retryPause separates two attempts to register or to join.
const retryPause = time.Second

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
	fresh := ident{cluster: s.ClusterID(), store: id, engine: engine, kind: kind.Raw}
	if level := extpb.Cluster(cluster).LevelInForce(); level >= feature.FirstRecorded {
		fresh.level = min(level, feature.Newest) // the scheduler will reject a store below the level
	}
	if k := kind.Kind(extpb.Cluster(cluster).Kind()); k.Valid() { // older schedulers have raw clusters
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
func register(ctx context.Context, s Scheduler, a *addressBook, self *metapb.Store, stores []*metapb.Store) error {
	err := s.PutStore(ctx, self)
	var removed *client.StoreRemoved
	if errors.As(err, &removed) {
		return &Removed{Store: self.Id}
	}
	if err != nil {
		return errors.WithMessagef(err, "store %d: register", self.Id)
	}
	return a.Note(append(stores, self)...)
}

// mustNotRun reports whether an error of registration must stop the store.
func mustNotRun(err error) bool {
	return errors.As(err, new(*OtherCluster)) || errors.As(err, new(*AddressTaken)) || errors.As(err, new(*RunsAlready)) || errors.As(err, new(*Removed)) ||
		errors.As(err, new(*OldDisk))
}
