package bulk

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// The limits of a batch. Within one region, such a batch is one log entry and takes no locks. A
// larger row must be a batch of its own.
const (
	BatchRows  = 1024
	BatchBytes = 768 << 10
)

// Write writes a batch, whose rows may be in any order. If a key occurs twice, the last row wins. A
// row that has expired removes its key.
//
// Write repeats a write whose outcome is unknown, so nobody else should write these keys meanwhile.
// After an error, any of the rows may have been written.
func (c Cluster) Write(ctx context.Context, rows []Row) error {
	if c.Transactional {
		return c.commit(ctx, rows)
	}
	pairs := pairsOf(rows)
	return Retry(ctx, func() error { return c.KV.BatchPutTTL(ctx, pairs) })
}

func pairsOf(rows []Row) []client.PairTTL {
	pairs := make([]client.PairTTL, len(rows))
	for i, row := range rows {
		pairs[i] = client.PairTTL{Pair: client.Pair{Key: row.Key, Value: row.Value}, Expires: row.Expires}
	}
	return pairs
}

// commit needs no answer about a transaction whose outcome is unknown. It writes the same keys, so
// the earlier transaction cannot commit after the later one.
func (c Cluster) commit(ctx context.Context, rows []Row) error {
	return Retry(ctx, func() error {
		now := time.Now()
		overdue := slices.ContainsFunc(rows, func(row Row) bool { return row.ExpiredBy(now) }) // put then needs the start

		return c.KV.UpdateWith(ctx, client.TxOptions{WriteOnly: !overdue}, func(tx *client.Tx) error {
			return putAll(tx, rows)
		})
	})
}

func putAll(tx *client.Tx, rows []Row) error {
	for _, row := range rows {
		if err := put(tx, row); err != nil {
			return err
		}
	}
	return nil
}

// put deletes an overdue key at once, because readers would see it until the stores did so. As in
// the stores, two clocks must agree on that.
func put(tx *client.Tx, row Row) error {
	if row.ExpiredBy(tx.StartTS().Time()) && row.ExpiredBy(time.Now()) {
		return tx.Delete(row.Key)
	}
	return tx.PutUntil(row.Key, row.Value, row.Expiry())
}
