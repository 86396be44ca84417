package gate

import (
	"context"
	"errors"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Mask returns what must be hidden from the caller of a request.
func (g *Gate) Mask(ctx context.Context) *keyspace.Mask {
	if !g.InUse() {
		return nil
	}
	return g.o.Catalog.Index().Mask(g.Caller(ctx))
}

// HideBounds returns an error without the bounds of regions that the caller may not read.
func (g *Gate) HideBounds(ctx context.Context, err error) error {
	if e, is := errors.AsType[*region.KeyNotInRegion](err); is {
		return &region.KeyNotInRegion{Key: e.Key, Region: widen(g.Mask(ctx), e.Region)}
	}

	e, is := errors.AsType[*region.EpochNotMatch](err)
	if !is {
		return err
	}

	// Clients cache these regions, so a region is exact or absent. Without the first, which is the
	// requested one, a client cannot tell whether the store is behind. An empty list makes the client
	// pause and ask the scheduler.
	mask := g.Mask(ctx)
	secret := func(r *metapb.Region) bool { return mask.IsSecret(r.StartKey) || mask.IsSecret(r.EndKey) }
	switch {
	case !slices.ContainsFunc(e.Current, secret):
		return err
	case secret(e.Current[0]):
		return &region.EpochNotMatch{Region: e.Region, Asked: e.Asked}
	}
	return &region.EpochNotMatch{Region: e.Region, Asked: e.Asked, Current: slices.DeleteFunc(slices.Clone(e.Current), secret)}
}

func widen(mask *keyspace.Mask, r *metapb.Region) *metapb.Region {
	if mask == nil || r == nil {
		return r
	}
	wide := *r
	wide.StartKey, wide.EndKey = mask.Widen(r.StartKey, r.EndKey)
	return &wide
}
