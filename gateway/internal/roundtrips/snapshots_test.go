package roundtrips

import (
	"context"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// takeSnapshots reads the journal as a backup does. A snapshot must have every write that was
// acknowledged before it began, and must never get another.
func (c etcdClient) takeSnapshots(ctx context.Context) {
	for ; ctx.Err() == nil; pass(upTo(c.random, time.Second)) {
		end := c.ledger.begin()
		tx, err := c.rows.Begin(ctx)
		if err != nil {
			continue
		}
		first, err := revisionIn(ctx, tx)
		if err != nil {
			continue
		}
		end(first)

		pass(upTo(c.random, 10*roundTrip))
		if again, err := revisionIn(ctx, tx); err == nil {
			assert.Equal(c.t, first, again, "an entry has committed into a snapshot that was read")
			c.tally.add("snapshots", 1)
		}
	}
}

// revisionIn returns the revision after the journal's last entry, which must have one row.
func revisionIn(ctx context.Context, tx *client.Tx) (revision int64, _ error) {
	last := client.Prefix([]byte{etcdrow.Journal})
	last.Reverse, last.Limit = true, 1
	for row, err := range tx.Range(ctx, last) {
		if err != nil {
			return 0, err
		}
		entry, _ := etcdrow.Parse(row.Value, new(int64))
		etcdrow.Parse(entry, &revision)
	}
	return revision, nil
}
