package script

import (
	"bytes"
	"context"
	"iter"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/kv/client"
)

// Keys is what commands read and write: [Raw] or [InTransaction].
type Keys interface {
	Rows(context.Context, client.Scan) iter.Seq2[Row, error]
	get(ctx context.Context, key []byte) (Row, error)
	write(context.Context, Statement) error
	// readAhead prepares the reads of the first commands, and returns their number, which is not 0.
	readAhead(context.Context, []Statement) (int, error)
	// keep is called with the key of a condition that holds.
	keep(context.Context, Row) error
}

// Raw is the raw keys. It is only for lines that are [Line.Basic]. Each write takes effect at once.
type Raw struct{ Client *client.Client }

// Rows returns the keys that s selects.
func (r Raw) Rows(ctx context.Context, s client.Scan) iter.Seq2[Row, error] {
	return RawRows(r.Client.RangeTTL(ctx, s))
}

func (r Raw) get(ctx context.Context, key []byte) (Row, error) {
	value, _, err := r.Client.Get(ctx, key)
	return Row{Entry: client.Entry{Key: key, Value: value}}, err
}

func (r Raw) write(ctx context.Context, s Statement) error {
	if s.Verb == "put" {
		return r.Client.Put(ctx, s.args[0], s.args[1])
	}
	return r.Client.Delete(ctx, s.args[0])
}

func (Raw) keep(context.Context, Row) error { return nil }

// InTransaction is the keys as a transaction sees them.
type InTransaction struct {
	Attempt *transaction.Attempt
	Locks   bool // lock the single keys that are read

	wrote   bool
	pending []Row          // of the conditions before the first write
	ahead   []client.Entry // for the next gets, in their order
}

// Rows returns the keys that s selects.
func (t *InTransaction) Rows(ctx context.Context, s client.Scan) iter.Seq2[Row, error] {
	return Rows(ctx, t.Attempt.Tx, s)
}

func (t *InTransaction) get(ctx context.Context, key []byte) (Row, error) {
	if len(t.ahead) > 0 && bytes.Equal(t.ahead[0].Key, key) {
		row := rowOf(t.Attempt.Tx.StartTS(), t.ahead[0])
		t.ahead = t.ahead[1:]
		return row, nil
	}

	if t.Locks { // the transaction remembers what it has locked, so Get sends no second request
		if _, _, err := t.Attempt.Tx.GetForUpdate(ctx, key); err != nil {
			return Row{}, err
		}
	}
	return Get(ctx, t.Attempt.Tx, key)
}

func (t *InTransaction) write(ctx context.Context, s Statement) error {
	t.wrote = true
	for _, row := range t.pending {
		if err := t.keep(ctx, row); err != nil {
			return err
		}
	}
	t.pending = nil

	switch {
	case s.Verb == "incr":
		_, err := t.Attempt.Increment(ctx, s.args[0], s.delta)
		return err
	case s.Verb == "rm" && len(s.args) == 0:
		return t.Attempt.RemoveRange(ctx, s.scan.From, s.scan.To)
	case s.Verb == "rm":
		return t.Attempt.Remove(s.args...)
	}
	return t.Attempt.Put(s.args[0], s.args[len(s.args)-1], s.ttl)
}

// keep makes a condition hold at the commit. Snapshot isolation detects conflicts only between writes,
// so a transaction that writes also writes the key of the condition, unless it has locked that key.
// A put would end a deadline, so the commit only locks a key that has one.
func (t *InTransaction) keep(ctx context.Context, row Row) (err error) {
	switch {
	case t.Locks:
	case !t.wrote:
		t.pending = append(t.pending, row)
	case row.Value == nil:
		err = t.Attempt.Remove(row.Key)
	case row.Deadline.IsZero():
		err = t.Attempt.Put(row.Key, row.Value, 0)
	default:
		_, _, err = t.Attempt.Tx.GetForUpdate(ctx, row.Key)
	}
	return err
}
