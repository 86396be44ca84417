package catalog

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// errDecided means that a client's write has decided the kind of data during a change.
var errDecided = errors.New("the cluster's kind of data has just been decided")

// prepare gives the cluster the feature level and the kind of data that a catalog needs.
func (k *Keeper) prepare(ctx context.Context, c *keyspace.Catalog) error {
	if err := k.raiseLevel(ctx, max(keyspace.LevelOf(c), feature.Floor)); err != nil || c.Kind == "" {
		return err
	}
	is, err := k.o.Cluster.DecideKind(ctx, c.Kind)
	if err == nil && is != c.Kind {
		return errDecided
	}
	return err
}

// PrepareEtcdUpgrade puts the level in force that the newest format of etcd's API needs, or names the
// servers that hold it back.
func (k *Keeper) PrepareEtcdUpgrade(ctx context.Context) error {
	return k.prepareLevel(ctx, feature.Floor)
}

// PrepareNumbers is like PrepareEtcdUpgrade for the numbers of promotions.
func (k *Keeper) PrepareNumbers(ctx context.Context) error {
	return k.prepareLevel(ctx, feature.Pair.Level())
}

func (k *Keeper) prepareLevel(ctx context.Context, level uint64) error {
	if err := k.writing.Acquire(ctx); err != nil {
		return err
	}
	defer k.writing.Release()
	return k.raiseLevel(ctx, level)
}

func (k *Keeper) raiseLevel(ctx context.Context, level uint64) error {
	model := k.o.Cluster
	if model.Level() >= level {
		return nil
	}
	if name := k.o.OlderMember(ctx, level); name != "" {
		return heldBack(level, fmt.Sprintf("scheduler %q", name))
	}
	if err := model.RaiseLevel(ctx, level); err != nil || model.Level() >= level {
		return err
	}

	var older []string
	for _, id := range model.HoldingBack(level) {
		older = append(older, fmt.Sprintf("store %d", id))
	}
	if len(older) == 0 {
		return errcode.New(errcode.Unavailable, "some regions have not reported to the scheduler: try again")
	}
	return heldBack(level, older...)
}

// heldBack returns the error for a level that some servers lack.
func heldBack(level uint64, servers ...string) error {
	if level == feature.Floor {
		return errcode.New(errcode.FailedPrecondition, servers[0]+" "+feature.TooOld)
	}
	return errcode.New(errcode.FailedPrecondition, fmt.Sprintf(
		"pairs of sites and compressed etcd keyspaces need feature level %d on every store and scheduler: upgrade or remove %s", level, strings.Join(servers, ", ")))
}

// mayHaveCatalog reports whether the level in force allows that a store has saved a catalog.
func (k *Keeper) mayHaveCatalog() bool { return feature.Keyspaces.In(k.o.Cluster.Level()) }

// MayBeUnused reports whether this scheduler replaces a lost one, and is still finding out whether
// the cluster has ever had a catalog. The level must not rise meanwhile: the stores have no copies
// then, and at a higher level that would mean that the catalog is lost.
func (k *Keeper) MayBeUnused() bool { return k.Adopting() && !k.mayHaveCatalog() }
