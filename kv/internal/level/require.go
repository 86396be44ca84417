package level

import (
	"context"

	"github.com/flotillakv/flotilla/internal/feature"
)

// Require is like Need for a request that cannot do without the feature. It asks the scheduler at
// once, and returns false only if the scheduler has held the level back since the call began. Unlike
// Need it leaves no request behind, so the level does not rise later by itself.
//
// One call at a time asks the scheduler. The calls that wait meanwhile share the next response.
func (g *Gate) Require(ctx context.Context, f feature.Feature) (inForce bool, err error) {
	if g.Has(f) {
		return true, nil
	}
	before := g.required.Load()
	select {
	case g.requiring <- struct{}{}:
		defer func() { <-g.requiring }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if has := g.Has(f); has || g.heldBack[f] > before {
		return has, nil
	}
	request := g.required.Add(1)
	level, err := g.o.Raise(ctx, f.Level())
	switch {
	case err != nil:
		return false, err
	case !f.In(level):
		g.heldBack[f] = request
		return false, nil
	}
	err = g.adopt(min(level, g.newest))
	return err == nil, err
}
