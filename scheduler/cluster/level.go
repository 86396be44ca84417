package cluster

import (
	"bytes"
	"context"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// The level in force is the feature level whose data the stores may write. It rises when a store
// asks and every store has that level, or when a store registers that knows a higher one from a
// lost scheduler. It never falls, and no store below it registers.

func loadLevel(ctx context.Context, kv storage.KV) (uint64, error) {
	item, err := kv.Get(ctx, storage.LevelPath)
	if err != nil || item == nil {
		return 0, err
	}
	return storage.DecodeNumber(item)
}

// Level returns the level in force. Level 1 is not stored: it is that of transactions.
func (c *Cluster) Level() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.kind.kind == kind.Transactional {
		return max(c.level, feature.Transactions.Level())
	}
	return c.level
}

// RaiseLevel puts the wanted level in force if this release and every store that is not removed
// have it. A store that holds it back is no error.
func (c *Cluster) RaiseLevel(ctx context.Context, wanted uint64) error {
	return c.raiseLevel(ctx, wanted, c.KnowsAllStores)
}

// RaiseLevelInRecovery is like RaiseLevel, but does not wait for the regions to report, which they
// cannot do without a majority. The reports of the recovery have shown all stores instead.
func (c *Cluster) RaiseLevelInRecovery(ctx context.Context, wanted uint64) error {
	return c.raiseLevel(ctx, wanted, func() bool { return true })
}

func (c *Cluster) raiseLevel(ctx context.Context, wanted uint64, knowsAllStores func() bool) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	switch {
	case !c.Bootstrapped():
		return ErrNotBootstrapped
	case wanted <= c.Level() || wanted < feature.FirstRecorded || wanted > c.newest || !knowsAllStores():
		return nil
	}
	for _, s := range c.Stores() {
		if !s.Removed() && extpb.Store(s.Meta).Level() < wanted {
			return nil
		}
	}
	return c.writeLevel(ctx, wanted)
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

// admitLevel rejects a store below the level in force, and adopts a higher level that the store
// knows to be in force. REQUIRES: c.changing.
func (c *Cluster) admitLevel(ctx context.Context, s *metapb.Store) error {
	if err := c.settleLevel(ctx); err != nil {
		return err
	}
	own, known := extpb.Store(s).Level(), extpb.Store(s).LevelInForce()
	switch {
	case own < c.level:
		return &BadStore{Store: s.Id, Why: fmt.Sprintf("its release has feature level %d, and this cluster writes data of level %d: "+
			"start it with the release of the other stores, in the same data directory", own, c.level)}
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
	if c.o.Upgraded != nil {
		if err := c.o.Upgraded(); err != nil {
			return err
		}
	}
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
