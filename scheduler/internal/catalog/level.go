package catalog

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// errDecided means that a client's write has decided the kind of data during a change.
var errDecided = errors.New("the cluster's kind of data has just been decided")

// prepare gives the cluster the feature level and the kind of data that a catalog needs.
func (k *Keeper) prepare(ctx context.Context, c *keyspace.Catalog) error {
	if err := k.raiseLevel(ctx, keyspace.FeatureOf(c)); err != nil || c.Kind == "" {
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
	return k.prepareFeature(ctx, feature.OmittedValues)
}

// PrepareNumbers is like PrepareEtcdUpgrade for the numbers of promotions.
func (k *Keeper) PrepareNumbers(ctx context.Context) error {
	return k.prepareFeature(ctx, feature.Pair)
}

func (k *Keeper) prepareFeature(ctx context.Context, f feature.Feature) error {
	if err := k.writing.Acquire(ctx); err != nil {
		return err
	}
	defer k.writing.Release()
	return k.raiseLevel(ctx, f)
}

func (k *Keeper) raiseLevel(ctx context.Context, f feature.Feature) error {
	model, level := k.o.Cluster, f.Level()
	if model.Level() >= level {
		return nil
	}
	if name := k.o.OlderMember(ctx, level); name != "" {
		return heldBack(f, fmt.Sprintf("scheduler %q", name))
	}

	first := !k.levelInForce()
	if err := model.RaiseLevel(ctx, level); err != nil {
		return err
	}
	if model.Level() >= level {
		if first {
			k.raised.Store(true)
			k.heard.Store(true) // no store can have had a catalog
		}
		return nil
	}

	var older []string
	for _, s := range model.Stores() {
		if !s.Removed() && extpb.Store(s.Meta).Level() < level {
			older = append(older, fmt.Sprintf("store %d", s.Meta.Id))
		}
	}
	if len(older) == 0 {
		return errcode.New(errcode.Unavailable, "some regions have not reported to the scheduler: try again")
	}
	return heldBack(f, strings.Join(older, ", "))
}

func heldBack(f feature.Feature, who string) error {
	what := "keyspaces and rights"
	switch f {
	case feature.KeyspaceKinds:
		what = "keyspaces with a kind"
	case feature.BackupPermission:
		what = "grants of the permission to back up"
	case feature.RevokedUsers:
		what = "revocations of a user's certificates"
	case feature.Tokens:
		what = "tokens"
	case feature.Standby:
		what = "standby clusters and demotions"
	case feature.Pair:
		what = "pairs of sites"
	case feature.OmittedValues:
		what = "upgraded etcd keyspaces"
	}
	return errcode.New(errcode.FailedPrecondition, fmt.Sprintf(
		"%s need feature level %d on every store and scheduler: upgrade or remove %s", what, f.Level(), who))
}

func (k *Keeper) levelInForce() bool { return feature.Keyspaces.In(k.o.Cluster.Level()) }
