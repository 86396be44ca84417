package etcdstore

import (
	"bytes"
	"context"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
)

// scan visits the rows of a state in [r.From, r.To) in order, until visit returns false. r.Limit
// only says how many rows the caller expects to need.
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
	next, more := st.firstChange(r.From, r.To), true
	visitTail := func(upTo []byte) (replaced bool) {
		for more && next != nil && bytes.Compare(next.row, upTo) <= 0 {
			more = next.value == nil || visit(next.row, next.value)
			replaced = bytes.Equal(next.row, upTo)
			next = st.firstChange(base.NextKey(next.row), r.To)
		}
		return replaced
	}

	err := scanOlder(func(row, value []byte) bool {
		if replaced := visitTail(row); more && !replaced {
			more = visit(row, value)
		}
		return more
	})
	if err == nil {
		visitTail(r.To)
	}
	return err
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
			r.From, r.Limit = base.NextKey(last), 0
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
