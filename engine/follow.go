package engine

import (
	"context"
	"errors"
)

// Follower keeps the rows of one column family in memory, beside the engine. Several
// goroutines may call it at once, each about keys that no other one writes meanwhile.
type Follower interface {
	// Applied receives the family's operations in order, just after they became visible in
	// the engine. The slices are valid only during the call.
	Applied(ops []Op)

	// Replaced reports that the rows in [from, to) have changed outside a batch and must be
	// read again; an empty to is the end of the family. After an error the follower must
	// not serve these rows. Corrupt concerns only reads of these rows from the engine; any
	// other error is a storage failure.
	Replaced(from, to []byte) error
}

// Follow returns e with a follower of a family. Every call that changes rows of the
// family returns only after the follower was notified. The follower must already hold
// the family's existing rows.
func Follow(e Engine, cf CF, f Follower) Engine {
	followed := &followed{e, cf, f}
	if tables, ok := e.(rangeEngine); ok {
		return &followedTables{followed, tables}
	}
	return followed
}

// followed is an engine with a follower.
type followed struct {
	Engine
	cf       CF
	follower Follower
}

// Write implements Engine.
func (e *followed) Write(b *Batch) (seq uint64, err error) {
	if k, ok := e.follower.(knower); ok {
		b = withoutPassing(b, e.cf, k)
	}
	if seq, err = e.Engine.Write(b); err != nil {
		return seq, err
	}
	var ops []Op
	for i := range b.ops {
		if b.ops[i].CF == e.cf {
			ops = append(ops, b.ops[i])
		}
	}
	if len(ops) > 0 {
		e.follower.Applied(ops)
	}
	return seq, nil
}

// DeleteRange implements Engine.
func (e *followed) DeleteRange(cf CF, from, to []byte) (seq uint64, err error) {
	seq, err = e.Engine.DeleteRange(cf, from, to)
	return seq, e.replaced(cf, from, to, err)
}

// Compact implements Compactor. It changes no rows.
func (e *followed) Compact(ctx context.Context) error { return Compact(ctx, e.Engine) }

// replaced notifies the follower after a range change, even a failed one, which may
// have had some effect.
func (e *followed) replaced(cf CF, from, to []byte, err error) error {
	if cf != e.cf {
		return err
	}
	if unread := e.follower.Replaced(from, to); err == nil && !errors.As(unread, new(*Corrupt)) {
		return unread
	}
	return err
}

// rangeEngine is an engine with both optional range interfaces.
type rangeEngine interface {
	RangeIngester
	RangeDiscarder
}

// followedTables is a followed engine that is a rangeEngine.
type followedTables struct {
	*followed
	tables rangeEngine
}

// IngestRange implements RangeIngester.
func (e *followedTables) IngestRange(ctx context.Context, cf CF, from, to []byte,
	next func() (key, value []byte, err error),
) (seq uint64, err error) {
	seq, err = e.tables.IngestRange(ctx, cf, from, to, next)
	return seq, e.replaced(cf, from, to, err)
}

// DiscardRange implements RangeDiscarder.
func (e *followedTables) DiscardRange(cf CF, from, to []byte) error {
	return e.replaced(cf, from, to, e.tables.DiscardRange(cf, from, to))
}
