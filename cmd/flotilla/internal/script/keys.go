package script

import (
	"context"
	"iter"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/kv/client"
)

// Keys is what commands read and write: [Raw] or [InTransaction].
type Keys interface {
	Range(context.Context, client.Scan) iter.Seq2[client.Pair, error]
	get(ctx context.Context, key []byte) (value []byte, found bool, err error)
	write(context.Context, Statement) error
	// keep is called with a condition that holds.
	keep(Statement) error
}

// Raw is the raw keys. Each write takes effect at once.
type Raw struct{ Client *client.Client }

// Range returns the pairs that s selects.
func (r Raw) Range(ctx context.Context, s client.Scan) iter.Seq2[client.Pair, error] {
	return func(yield func(client.Pair, error) bool) {
		r.Client.RangeTTL(ctx, s)(func(p client.PairTTL, err error) bool { return yield(p.Pair, err) })
	}
}

func (r Raw) get(ctx context.Context, key []byte) ([]byte, bool, error) {
	return r.Client.Get(ctx, key)
}

func (r Raw) write(ctx context.Context, s Statement) error {
	if s.Verb == "put" {
		return r.Client.Put(ctx, s.args[0], s.args[1])
	}
	return r.Client.Delete(ctx, s.args[0])
}

func (Raw) keep(Statement) error { return nil }

// InTransaction is the keys as a transaction sees them.
type InTransaction struct {
	Attempt *transaction.Attempt
	Locks   bool // lock the single keys that are read

	wrote   bool
	pending []Statement // the conditions before the first write
}

// Range returns the pairs that s selects.
func (t *InTransaction) Range(ctx context.Context, s client.Scan) iter.Seq2[client.Pair, error] {
	return t.Attempt.Tx.Range(ctx, s)
}

func (t *InTransaction) get(ctx context.Context, key []byte) ([]byte, bool, error) {
	if t.Locks {
		return t.Attempt.Tx.GetForUpdate(ctx, key)
	}
	return t.Attempt.Tx.Get(ctx, key)
}

func (t *InTransaction) write(_ context.Context, s Statement) error {
	for _, condition := range t.pending {
		if err := t.set(condition); err != nil {
			return err
		}
	}
	t.wrote, t.pending = true, nil
	return t.set(s)
}

// keep makes a condition hold at the commit. Snapshot isolation detects conflicts only between writes,
// so a transaction that writes also writes the key of the condition, unless it has locked that key.
func (t *InTransaction) keep(condition Statement) error {
	switch {
	case t.Locks:
	case t.wrote:
		return t.set(condition)
	default:
		t.pending = append(t.pending, condition)
	}
	return nil
}

// set gives a key the state that a write or a condition names.
func (t *InTransaction) set(s Statement) error {
	if s.Verb == "put" || s.Verb == "expect" {
		return t.Attempt.Put(s.args[0], s.args[1])
	}
	return t.Attempt.Remove(s.args[0])
}
