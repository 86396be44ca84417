package client

import (
	"context"
	"iter"
	"slices"
)

// recentBytes are the limits with which RecentHistory asks a store, one after the other. The first
// is enough for small values, and keeps a key with millions of them cheap.
var recentBytes = []int{256 << 10, 16 << 20}

// recordBytes is what a store counts for a record besides its value.
const recordBytes = 32

// Peek returns the last committed values of the keys that s selects in a transactional cluster. It
// is meant for tools that show data: it neither waits for locks nor resolves them, so it may show
// only a part of a transaction. Programs use [Tx.Range]. An error ends the sequence.
func (c internals) Peek(ctx context.Context, s Scan) iter.Seq2[Pair, error] {
	return peek(ctx, c.Client, s, (*Tx).Range)
}

// PeekEntries is like Peek, and also returns the commit timestamps and the deadlines.
func (c internals) PeekEntries(ctx context.Context, s Scan) iter.Seq2[Entry, error] {
	return peek(ctx, c.Client, s, (*Tx).Entries)
}

func peek[T any](ctx context.Context, c *Client, s Scan, read func(*Tx, context.Context, Scan) iter.Seq2[T, error]) iter.Seq2[T, error] {
	if c.pair != nil {
		return rangeOnSite(ctx, c, func(c *Client) iter.Seq2[T, error] { return peek(ctx, c, s, read) })
	}
	return func(yield func(T, error) bool) {
		if err := c.View(ctx, func(tx *Tx) error {
			tx.ignoresLocks = true
			read(tx, ctx, s)(yield)
			return nil
		}); err != nil {
			var none T
			yield(none, err)
		}
	}
}

// RecentHistory is like [Client.History], but returns at most the newest n records, and fewer if
// their values exceed 16 MiB. more reports that the key may have older ones.
func (c internals) RecentHistory(ctx context.Context, key []byte, n int) (h History, more bool, err error) {
	for _, limit := range recentBytes {
		if h, err = c.history(ctx, key, limit); err != nil {
			return History{}, false, err
		}
		if h.Records, more = withoutGaps(h.Records, limit); !more || len(h.Records) >= n {
			break
		}
	}
	if n = max(n, 0); len(h.Records) > n {
		h.Records, more = slices.Clone(h.Records[:n]), true
	}
	h.Truncated = h.Truncated || more
	return h, h.Truncated, nil
}

// withoutGaps returns the records up to the one at which a store has reached its limit. A store
// applies the limit once to the versions and once to the other records, so one kind may go back
// further than the other.
func withoutGaps(records []Record, limit int) (_ []Record, reached bool) {
	size := 0
	for i, r := range records {
		if size += len(r.Value) + recordBytes; size >= limit {
			return records[:i+1], true
		}
	}
	return records, false
}
