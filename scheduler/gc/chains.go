package gc

import (
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// endOverdueBehindChains rolls back the overdue transactions that the safe point cannot reach only
// because of a chain of backups.
//
// A chain cannot pass a lock, so its hold stays before the lock's transaction. If that transaction
// had to wait for the safe point, each would wait for the other. A rollback deletes no committed
// version, so the chain loses nothing by it.
func (c *Collector) endOverdueBehindChains(ctx context.Context, r safepoint.Round) error {
	upTo := c.overdueBehindChains(r)
	if upTo == 0 {
		return nil
	}
	alive, err := c.o.EndLocks(ctx, upTo, 0)
	if err != nil {
		return fmt.Errorf("look for transactions that block a chain of backups: %w", err)
	}

	// A barrier may have been set during the pass.
	upTo = c.overdueBehindChains(r)
	if alive == 0 || alive > upTo {
		return nil
	}
	c.warnOverdue(alive)
	if _, err := c.o.EndLocks(ctx, upTo, upTo); err != nil {
		return fmt.Errorf("end the transactions that block a chain of backups: %w", err)
	}
	return nil
}

// overdueBehindChains returns the start up to which transactions are overdue and unprotected, or 0
// if no chain keeps the safe point from them.
//
// Every other hold protects the transactions from its time on, because that is how a client asks
// for a longer one. The holds of full backups and exports need no exception: their jobs wait only
// for earlier transactions, which the safe point reaches.
func (c *Collector) overdueBehindChains(r safepoint.Round) uint64 {
	s := c.current()
	s.Expire(r.Now)

	upTo, oldestChain := s.Overdue(r), uint64(safepoint.Never)
	for _, h := range s.Holds {
		if chain, _ := extpb.ParseHoldName(h.Name); chain != "" && h.Kind == safepoint.Service {
			oldestChain = min(oldestChain, h.At)
		} else {
			upTo = min(upTo, max(h.At, 1)-1)
		}
	}
	if upTo < oldestChain {
		return 0
	}
	return upTo
}
