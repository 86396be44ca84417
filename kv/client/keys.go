package client

import (
	"context"
	"iter"
	"time"
)

// The methods in this file work on both kinds of keys. kind.go chooses between the kinds.

// Get returns the value of key and reports whether the key exists. An existing key may have an empty
// value. The key is transactional or raw, as the package comment explains.
func (c *Client) Get(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	if c.pair != nil {
		return onSite2(ctx, c, func(c *Client) ([]byte, bool, error) { return c.Get(ctx, key) })
	}
	if !c.usesTransactions() {
		value, found, err = c.rawGet(ctx, key)
		if !c.learnKind(err) {
			return value, found, err
		}
	}
	return c.Txn().Get(ctx, key)
}

// Put sets the value of key, which is transactional or raw as in [Client.Get]. The value does not
// expire.
func (c *Client) Put(ctx context.Context, key, value []byte) error {
	return c.PutTTL(ctx, key, value, 0)
}

// PutTTL is like [Client.Put], but the value expires after ttl: never earlier, and normally less than
// a second later. For a raw key, ttl is first rounded up to whole seconds. A ttl of 0 means no expiry.
func (c *Client) PutTTL(ctx context.Context, key, value []byte, ttl time.Duration) error {
	if c.pair != nil {
		return onSite(ctx, c, func(c *Client) error { return c.PutTTL(ctx, key, value, ttl) })
	}
	return c.write(ctx, func() error { return c.rawPut(ctx, key, value, ttl) }, func() error {
		_, err := c.Txn().PutTTL(ctx, key, value, ttl)
		return err
	})
}

// Delete removes key, which is transactional or raw as in [Client.Get]. Deleting a missing key is not
// an error.
func (c *Client) Delete(ctx context.Context, key []byte) error {
	if c.pair != nil {
		return onSite(ctx, c, func(c *Client) error { return c.Delete(ctx, key) })
	}
	return c.write(ctx, func() error { return c.rawDelete(ctx, key) }, func() error {
		_, err := c.Txn().Delete(ctx, key)
		return err
	})
}

// BatchGet returns the values in the order of the keys, nil for a missing key. Transactional keys
// come from one snapshot, whereas raw keys may be read at different times.
func (c *Client) BatchGet(ctx context.Context, keys [][]byte) (values [][]byte, err error) {
	if c.pair != nil {
		return onSite1(ctx, c, func(c *Client) ([][]byte, error) { return c.BatchGet(ctx, keys) })
	}
	if !c.usesTransactions() {
		values, err = c.rawBatchGet(ctx, keys)
		if !c.learnKind(err) {
			return values, err
		}
	}

	err = c.View(ctx, func(tx *Tx) (err error) {
		values, err = tx.BatchGet(ctx, keys)
		return err
	})
	return values, err
}

// Scan returns the pairs that s selects, in order. Transactional keys come from one snapshot. Raw
// keys are read one page at a time, so later pages may show later writes.
func (c *Client) Scan(ctx context.Context, s Scan) (pairs []Pair, err error) {
	if c.pair != nil {
		return onSite1(ctx, c, func(c *Client) ([]Pair, error) { return c.Scan(ctx, s) })
	}
	if !c.usesTransactions() {
		pairs, err = c.rawScan(ctx, s)
		if !c.learnKind(err) {
			return pairs, err
		}
	}

	return repeatIfExpired(ctx, c, func() (pairs []Pair, err error) {
		err = c.View(ctx, func(tx *Tx) (err error) {
			pairs, err = collect(tx.Range(ctx, s))
			return err
		})
		return pairs, err
	})
}

// ScanTTL is like [Client.Scan], and also returns each pair's time to live.
func (c *Client) ScanTTL(ctx context.Context, s Scan) (pairs []PairTTL, err error) {
	if c.pair != nil {
		return onSite1(ctx, c, func(c *Client) ([]PairTTL, error) { return c.ScanTTL(ctx, s) })
	}
	return repeatIfExpired(ctx, c, func() ([]PairTTL, error) { return collect(c.RangeTTL(ctx, s)) })
}

// RangeTTL is like [Client.ScanTTL], but returns an iterator that reads one page at a time, so a
// range may be larger than memory. An error is the iterator's last element.
func (c *Client) RangeTTL(ctx context.Context, s Scan) iter.Seq2[PairTTL, error] {
	if c.pair != nil {
		return rangeOnSite(ctx, c, func(c *Client) iter.Seq2[PairTTL, error] { return c.RangeTTL(ctx, s) })
	}
	return func(yield func(PairTTL, error) bool) {
		if err := c.rangeTTL(ctx, s, func(p PairTTL) bool { return yield(p, nil) }); err != nil {
			yield(PairTTL{}, err)
		}
	}
}

func (c *Client) rangeTTL(ctx context.Context, s Scan, visit func(PairTTL) (more bool)) error {
	if !c.usesTransactions() {
		// A transactional cluster has no raw keys, so no pair is visited twice.
		if err := c.rawRangeTTL(ctx, s, visit); !c.learnKind(err) {
			return err
		}
	}

	return c.View(ctx, func(tx *Tx) error {
		for e, err := range tx.Entries(ctx, s) {
			if err != nil || !visit(withDeadline(e, c.options.Env.Now())) {
				return err
			}
		}
		return nil
	})
}

// collect returns the elements of a sequence, or its error.
func collect[T any](sequence iter.Seq2[T, error]) (all []T, _ error) {
	for element, err := range sequence {
		if err != nil {
			return nil, err
		}
		all = append(all, element)
	}
	return all, nil
}
