package storage

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
)

// Errors of a Commit that had no effect.
var (
	// ErrConflict means that a condition of the transaction did not hold.
	ErrConflict = errors.New("storage: condition does not hold")

	// ErrGuardLost means that the leader key is no longer the one the writer was elected with.
	ErrGuardLost = errors.New("storage: leadership lost")

	// ErrTooManyOps means that the transaction is larger than MaxTxnOps.
	ErrTooManyOps = errors.New("storage: too many operations in one transaction")
)

// MaxTxnOps limits the conditions and the operations of one transaction.
const MaxTxnOps = 128

// Item is one key with its value and the revision that last changed it.
type Item struct {
	Key      string
	Value    []byte
	Revision int64
}

// Cond holds while Key was last changed at Revision; 0 means that it is absent.
type Cond struct {
	Key      string
	Revision int64
}

// Op puts a value, or deletes the key. A key with a lease is deleted when the lease ends.
type Op struct {
	Key    string
	Value  []byte
	Delete bool
	Lease  int64
}

// Put returns an Op that sets key.
func Put(key string, value []byte) Op { return Op{Key: key, Value: value} }

// Delete returns an Op that deletes key.
func Delete(key string) Op { return Op{Key: key, Delete: true} }

// Txn is applied atomically if Guard and all conditions hold. A key may occur in Then at
// most once.
type Txn struct {
	Guard Cond // the leader key; the zero value is no guard
	If    []Cond
	Then  []Op
}

// KV is the scheduler's database. Reads are linearizable.
type KV interface {
	// Get returns nil for a key that is absent.
	Get(ctx context.Context, key string) (*Item, error)

	// Range returns the keys in [from, to) in order, at most limit; 0 is no limit.
	Range(ctx context.Context, from, to string, limit int) ([]Item, error)

	// Commit returns the revision the transaction made.
	Commit(ctx context.Context, txn Txn) (int64, error)

	// Grant makes a lease that ends by itself ttl after its last renewal.
	Grant(ctx context.Context, ttl time.Duration) (Lease, error)

	// AwaitChange returns once the key is not at that revision any more. The result is another revision
	// that the key has had since, or 0 for its absence.
	AwaitChange(ctx context.Context, key string, revision int64) (int64, error)
}

// Lease keeps the keys that were put under it.
type Lease interface {
	ID() int64
	Renew(ctx context.Context) error // ErrLeaseGone when it has ended
	Revoke(ctx context.Context) error
}

// ErrLeaseGone means that the lease has ended, and its keys with it.
var ErrLeaseGone = errors.New("storage: lease has ended")

// Guarded returns kv with a guard in every transaction.
func Guarded(kv KV, guard Cond) KV { return &guarded{KV: kv, guard: guard} }

type guarded struct {
	KV
	guard Cond
}

func (g *guarded) Commit(ctx context.Context, txn Txn) (int64, error) {
	txn.Guard = g.guard
	return g.KV.Commit(ctx, txn)
}

// Replace commits one operation on a key with a single writer. The write is conditional on the
// revision that it replaces, so an abandoned Replace that arrives late cannot undo a later one.
func Replace(ctx context.Context, kv KV, op Op) error {
	for {
		item, err := kv.Get(ctx, op.Key)
		if err != nil {
			return err
		}
		unchanged := Cond{Key: op.Key}
		if item != nil {
			unchanged.Revision = item.Revision
		}
		if _, err := kv.Commit(ctx, Txn{If: []Cond{unchanged}, Then: []Op{op}}); !errors.Is(err, ErrConflict) {
			return err
		}
	}
}

// Scan calls f for every key with the prefix, in order, a page at a time. Each page is
// consistent, but the whole scan is not atomic.
func Scan(ctx context.Context, kv KV, prefix string, f func(Item) error) error {
	const page = 1000
	from, to := prefix, prefixEnd(prefix)
	for {
		items, err := kv.Range(ctx, from, to, page)
		if err != nil {
			return err
		}
		for _, it := range items {
			if err := f(it); err != nil {
				return err
			}
		}
		if len(items) < page {
			return nil
		}
		from = items[len(items)-1].Key + "\x00"
	}
}

// prefixEnd returns the first key after all that have the prefix.
func prefixEnd(prefix string) string { return string(base.PrefixEnd([]byte(prefix))) }

func (t *Txn) check() error {
	if len(t.Then) > MaxTxnOps || len(t.If) >= MaxTxnOps {
		return ErrTooManyOps
	}
	return nil
}
