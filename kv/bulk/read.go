package bulk

import (
	"context"
	"errors"
	"iter"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client"
)

// Rows returns the rows in [from, to) in order. An empty to means no upper bound. Transactional keys
// are read as of at. If at is 0, or the keys are raw, each row is read at some time during the scan.
// An error is the last element. The caller may keep the rows.
func (c Cluster) Rows(ctx context.Context, at client.Timestamp, from, to []byte) iter.Seq2[Row, error] {
	return c.rows(ctx, at, client.Scan{From: from, To: to})
}

// RowsWith is like Rows, with options for the scans of transactional keys.
func (c Cluster) RowsWith(ctx context.Context, at client.Timestamp, from, to []byte, o *scanopts.Options) iter.Seq2[Row, error] {
	return c.rows(ctx, at, client.Scan{From: from, To: to, Internal: o})
}

func (c Cluster) rows(ctx context.Context, at client.Timestamp, s client.Scan) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		var last []byte
		r := retries
		visit := func(row Row) bool {
			last = row.Key
			r.Reset()
			return yield(row, nil)
		}
		for rest := s; ; {
			err := c.scan(ctx, at, rest, visit)
			if err == nil {
				return
			}
			if at == 0 && errors.Is(err, client.ErrTooOld) { // a newer transaction reads the rest
				err = &client.Unavailable{Op: "scan", Cause: err}
			}
			if !r.Again(ctx, err) {
				yield(Row{}, err)
				return
			}
			if last != nil {
				rest.From = base.NextKey(last)
			}
		}
	}
}

// IsEmpty reports whether [from, to) has no rows. It reads at most one key.
func (c Cluster) IsEmpty(ctx context.Context, from, to []byte) (bool, error) {
	for _, err := range c.rows(ctx, 0, client.Scan{From: from, To: to, Limit: 1, KeyOnly: true}) {
		return false, err
	}
	return true, nil
}

// scan calls visit for each row until it returns false.
func (c Cluster) scan(ctx context.Context, at client.Timestamp, s client.Scan, visit func(Row) bool) error {
	s.Verify = true // a copy must not lack the rows that damage hides

	visitAll := func(rows iter.Seq2[Row, error]) error {
		for row, err := range rows {
			if err != nil || !visit(row) {
				return err
			}
		}
		return nil
	}
	if !c.Transactional {
		return visitAll(c.rawRows(ctx, s))
	}

	read := func(tx *client.Tx) error { return visitAll(rowsIn(ctx, tx, s)) }
	if at == 0 {
		return c.KV.View(ctx, read)
	}
	return c.KV.ViewAt(ctx, at, read)
}

// rawRows is one attempt to scan raw keys.
func (c Cluster) rawRows(ctx context.Context, s client.Scan) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		for p, err := range c.KV.RangeTTL(ctx, s) {
			if !yield(Row{Key: p.Key, Value: p.Value, Expires: p.Expires}, err) {
				return
			}
		}
	}
}

// rowsIn is like rawRows in a transaction.
func rowsIn(ctx context.Context, tx *client.Tx, s client.Scan) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		for e, err := range tx.Entries(ctx, s) {
			row := Row{Key: e.Key, Value: e.Value}
			row.SetExpiry(e.Deadline, true)
			if !yield(row, err) {
				return
			}
		}
	}
}

// Now returns a new timestamp.
func (c Cluster) Now(ctx context.Context) (now client.Timestamp, err error) {
	err = Retry(ctx, func() error {
		now, err = c.KV.Now(ctx)
		return err
	})
	return now, err
}
