package engine

import "errors"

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
	n := &notifier{cf, f}
	hooks := Hooks{AfterWrite: n.afterWrite, AfterRange: n.afterRange}
	if k, ok := f.(knower); ok {
		hooks.BeforeWrite = func(b *Batch) *Batch { return withoutPassing(b, cf, k) }
	}
	return Wrap(e, hooks)
}

// notifier passes the changes of one family to its follower.
type notifier struct {
	cf       CF
	follower Follower
}

func (n *notifier) afterWrite(b *Batch) {
	var ops []Op
	for i := range b.ops {
		if b.ops[i].CF == n.cf {
			if ops == nil {
				ops = make([]Op, 0, len(b.ops)-i)
			}
			ops = append(ops, b.ops[i])
		}
	}
	if len(ops) > 0 {
		n.follower.Applied(ops)
	}
}

// afterRange notifies the follower even of a failed change, which may have had some effect.
func (n *notifier) afterRange(cf CF, from, to []byte, err error) error {
	if cf != n.cf {
		return err
	}
	if unread := n.follower.Replaced(from, to); err == nil && !errors.As(unread, new(*Corrupt)) {
		return unread
	}
	return err
}
