package cluster

import (
	"bytes"
	"context"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// The level in force is the feature level whose data the stores may write. It rises when a store
// asks and no store holds it back, or when a store registers that knows a higher one from a
// lost scheduler. It never falls, and no store below it registers.

func loadLevel(ctx context.Context, kv storage.KV) (uint64, error) {
	item, err := kv.Get(ctx, storage.LevelPath)
	if err != nil || item == nil {
		return 0, err
	}
	return storage.DecodeNumber(item)
}

// Level returns the level in force.
func (c *Cluster) Level() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.level
}

// RaiseLevel puts the wanted level in force, or feature.Floor if that is higher. It is no error that
// this release or a store holds the level back.
func (c *Cluster) RaiseLevel(ctx context.Context, wanted uint64) error {
	wanted = max(wanted, feature.Floor)

	c.changing.Lock()
	defer c.changing.Unlock()
	switch {
	case !c.Bootstrapped():
		return ErrNotBootstrapped
	case wanted <= c.Level() || wanted > c.newest:
		return nil
	case wanted > feature.Floor && !c.KnowsAllStores(), len(c.HoldingBack(wanted)) > 0:
		return nil
	}
	return c.writeLevel(ctx, wanted)
}

// HoldingBack returns the stores that keep a level from coming into force.
//
// Above the floor, a store that is down counts, so that it can return with its release. The floor
// cannot wait for such a store, because the upgraded stores serve no clients meanwhile.
func (c *Cluster) HoldingBack(level uint64) (ids []uint64) {
	now := c.o.Env.Now()
	for _, s := range c.Stores() {
		runs := s.Registered() && s.Answers(now)
		if !s.Removed() && extpb.Store(s.Meta).Level() < level && (runs || level > feature.Floor) {
			ids = append(ids, s.Meta.Id)
		}
	}
	return ids
}

// KnowsAllStores reports whether the model has every store with a replica. A recovered scheduler
// has them when the reported regions cover all keys.
func (c *Cluster) KnowsAllStores() bool {
	if !c.recovered {
		return true
	}
	var covered []byte
	for r := range c.Regions() {
		if bytes.Compare(r.Meta.StartKey, covered) > 0 {
			return false
		}
		if covered = r.Meta.EndKey; len(covered) == 0 {
			return true
		}
	}
	return false
}

// checkRelease rejects a store whose release is below the level in force. REQUIRES: c.changing or c.mu.
func (c *Cluster) checkRelease(s *metapb.Store) error {
	switch own := extpb.Store(s).Level(); {
	case own >= c.level:
		return nil
	case own < feature.Floor:
		return &BadStore{Store: s.Id, Why: "its release " + feature.TooOld + "; its data directory is intact"}
	default:
		return &BadStore{Store: s.Id, Why: fmt.Sprintf("its release has feature level %d, and this cluster writes data of level %d: "+
			"start it with the release of the other stores, in the same data directory", own, c.level)}
	}
}

// adoptLevel adopts a higher level that a store knows to be in force. REQUIRES: c.changing.
func (c *Cluster) adoptLevel(ctx context.Context, s *metapb.Store) error {
	own, known := extpb.Store(s).Level(), extpb.Store(s).LevelInForce()
	switch {
	case known <= c.level:
		return nil
	case known > min(own, c.newest):
		return &BadStore{Store: s.Id, Why: fmt.Sprintf("its data has feature level %d, and this scheduler and store know level %d: "+
			"upgrade the scheduler", known, min(own, c.newest))}
	}
	return c.writeLevel(ctx, known)
}

// writeLevel stores a higher level. REQUIRES: c.changing.
func (c *Cluster) writeLevel(ctx context.Context, level uint64) error {
	if c.o.Raising != nil {
		if err := c.o.Raising(level); err != nil {
			return err
		}
	}
	// After an error the outcome is unknown, and the write may still happen. Until settleLevel
	// has repeated it, no store may register.
	c.raising = max(c.raising, level)
	return c.settleLevel(ctx)
}

// settleLevel completes the write of a level, if one has begun. REQUIRES: c.changing.
func (c *Cluster) settleLevel(ctx context.Context) error {
	if c.raising <= c.level {
		return nil
	}
	_, err := c.o.KV.Commit(ctx, storage.Txn{Then: []storage.Op{storage.Put(storage.LevelPath, storage.EncodeNumber(c.raising))}})
	if err != nil {
		return err
	}
	c.o.Logger.Info("feature level raised: older releases can no longer join or open the data directories", "level", c.raising)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.level = c.raising
	return nil
}
