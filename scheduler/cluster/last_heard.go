package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/storage"
)

// saveHeartbeatEvery is how far the stored heartbeat time of a running store may lag.
const saveHeartbeatEvery = 5 * time.Minute

// saveStores limits one write of stores, and leaves room for the events that it may cause.
const saveStores = storage.MaxTxnOps / 2

// SaveHeartbeats saves each store's last heartbeat time and log position for the next term:
// rarely while the store runs, and once when it stops or falls silent.
func (c *Cluster) SaveHeartbeats(ctx context.Context) error {
	now := c.o.Env.Now()
	return c.saveHeartbeats(ctx, func(s *Store, unwritten time.Duration) bool {
		return unwritten >= saveHeartbeatEvery || s.Health(now) != Up || s.Stats.GetIsStopping()
	})
}

// saveHeartbeats writes the stores together, because no scheduler serves while a term's last writes last.
func (c *Cluster) saveHeartbeats(ctx context.Context, due func(s *Store, unwritten time.Duration) bool) error {
	if len(c.unsaved(due)) == 0 { // without waiting for a change in progress
		return nil
	}
	c.changing.Lock()
	defer c.changing.Unlock()

	for stores := range slices.Chunk(c.unsaved(due), saveStores) {
		if err := c.rewriteStores(ctx, stores); err != nil {
			return err
		}
		for _, s := range stores {
			c.noteWritten(*s.Meta)
		}
	}
	return nil
}

func (c *Cluster) unsaved(due func(s *Store, unwritten time.Duration) bool) (stores []*Store) {
	for _, s := range c.Stores() {
		unwritten := time.Duration(s.Meta.LastHeartbeat - s.written)
		if !s.Removed() && unwritten != 0 && due(s, unwritten) {
			stores = append(stores, s)
		}
	}
	return stores
}

// rewriteStores is conditional, for the reason that storage.Replace gives. After a conflict, the
// stores are still due.
func (c *Cluster) rewriteStores(ctx context.Context, stores []*Store) error {
	revisions := map[string]int64{}
	if err := storage.Scan(ctx, c.o.KV, storage.StorePrefix, func(it storage.Item) error {
		revisions[it.Key] = it.Revision
		return nil
	}); err != nil {
		return err
	}

	var txn storage.Txn
	for _, s := range stores {
		op, err := storeOp(s.Meta)
		if err != nil {
			return err
		}
		txn.If = append(txn.If, storage.Cond{Key: op.Key, Revision: revisions[op.Key]})
		txn.Then = append(txn.Then, op)
	}
	_, err := c.o.KV.Commit(ctx, txn)
	return err
}
