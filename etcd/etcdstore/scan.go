package etcdstore

import (
	"bytes"
	"context"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
)

// scan visits the rows of a state in [r.From, r.To) in the order of r, until visit returns false.
// r.Limit only says how many rows the caller expects to need.
func (st *state) scan(ctx context.Context, kv *client.Client, r client.Scan, visit func(row, value []byte) bool) error {
	return st.overlay(r, visit, func(visit func(row, value []byte) bool) error { return st.scanBase(ctx, kv, r, visit) })
}

// overlay is like scan, with the rows of the base from scanOlder. That may also pass the rows of any
// state since the base, because the tail has every row in which those differ.
func (st *state) overlay(
	r client.Scan, visit func(row, value []byte) bool, scanOlder func(func(row, value []byte) bool) error,
) error {
	if bytes.Compare(r.From, r.To) >= 0 {
		return nil
	}

	// visitTail visits the changed rows up to and including a row, and reports whether it was one.
	next, more := st.firstChange(r), true
	visitTail := func(upTo []byte) (replaced bool) {
		for more && next != nil && !precedes(r, upTo, next.row) {
			more = next.value == nil || visit(next.row, next.value)
			replaced = bytes.Equal(next.row, upTo)
			next = st.firstChange(restAfter(r, next.row))
		}
		return replaced
	}

	err := scanOlder(func(row, value []byte) bool {
		if replaced := visitTail(row); more && !replaced {
			more = visit(row, value)
		}
		return more
	})
	switch {
	case err != nil:
	case r.Reverse:
		visitTail(r.From)
	default:
		visitTail(r.To)
	}
	return err
}

// precedes reports whether a scan visits the row a before b.
func precedes(r client.Scan, a, b []byte) bool {
	if r.Reverse {
		a, b = b, a
	}
	return bytes.Compare(a, b) < 0
}

// restAfter returns the part of a scan that follows a row, without a limit.
func restAfter(r client.Scan, row []byte) client.Scan {
	if r.Limit = 0; r.Reverse {
		r.To = row
	} else {
		r.From = base.NextKey(row)
	}
	return r
}

// scanBase is like scan, but ignores the tail.
func (st *state) scanBase(ctx context.Context, kv *client.Client, r client.Scan, visit func(row, value []byte) bool) error {
	return kv.ViewWith(ctx, client.ViewOptions{At: st.base.at}, func(tx *client.Tx) error {
		for {
			var last []byte
			rows := 0
			for row, err := range tx.Range(ctx, r) {
				if err != nil || !visit(row.Key, row.Value) {
					return err
				}
				last = row.Key
				rows++
			}

			if r.Limit <= 0 || rows < r.Limit {
				return nil
			}
			r = restAfter(r, last)
		}
	})
}

// getBase returns the values that rows have at the base of a state.
func (st *state) getBase(ctx context.Context, kv *client.Client, rows [][]byte) (values [][]byte, err error) {
	err = kv.ViewWith(ctx, client.ViewOptions{At: st.base.at}, func(tx *client.Tx) (err error) {
		if len(rows) > 1 {
			values, err = tx.BatchGet(ctx, rows)
			return err
		}

		value, _, err := tx.Get(ctx, rows[0])
		values = [][]byte{value}
		return err
	})
	return values, err
}
