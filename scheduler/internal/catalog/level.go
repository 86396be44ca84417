package catalog

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/extpb"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/proto/kind"
)

// errDecided means that a client's write has decided the kind of data during a change.
var errDecided = errors.New("the cluster's kind of data has just been decided")

// prepare gives the cluster the feature level and the kind of data that a catalog needs.
func (k *Keeper) prepare(ctx context.Context, wanted kind.Kind) error {
	if err := k.raiseLevel(ctx); err != nil || wanted == "" {
		return err
	}
	is, err := k.o.Cluster.DecideKind(ctx, wanted)
	if err == nil && is != wanted {
		return errDecided
	}
	return err
}

func (k *Keeper) raiseLevel(ctx context.Context) error {
	model, level := k.o.Cluster, feature.Keyspaces.Level()
	if model.Level() >= level {
		return nil
	}
	if name := k.o.OlderMember(ctx, level); name != "" {
		return heldBack(fmt.Sprintf("scheduler %q", name))
	}
	if err := model.RaiseLevel(ctx, level); err != nil {
		return err
	}
	if model.Level() >= level {
		k.raised.Store(true)
		k.heard.Store(true) // no store can have had a catalog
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
	return heldBack(strings.Join(older, ", "))
}

func heldBack(who string) error {
	return errcode.New(errcode.FailedPrecondition, fmt.Sprintf("keyspaces and rights need feature level %d on every store and scheduler: upgrade or remove %s", feature.Keyspaces.Level(), who))
}

func (k *Keeper) levelInForce() bool { return feature.Keyspaces.In(k.o.Cluster.Level()) }
