package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

// commit writes the transaction in two phases. First it locks every key. Then it commits
// the primary key, the smallest one, which decides the transaction. Every lock names the
// primary key, so the remaining keys are committed in the background.
func (tx *Tx) commit(ctx context.Context) error {
	b := tx.end()
	if len(b.items) == 0 {
		return nil
	}
	committed, version, err := tx.decide(ctx, b)
	c := tx.client
	switch {
	case err == nil:
		tx.committed = version
		if b.items = b.items[committed:]; len(b.items) > 0 {
			c.followUps.run(ctx, func(ctx context.Context) { _ = tx.unlock(ctx, b, version) })
		}
	case IsOutcomeUnknown(err):
		c.followUps.run(ctx, func(ctx context.Context) {
			version, err := c.settle(ctx, tx.start, b.primary)
			if tx.logRemains(err) == nil {
				_ = tx.unlock(ctx, b, version)
			}
		})
	case errors.Is(err, ErrConflict) && tx.unlock(ctx, b, 0) == nil: // before the next try meets these locks
	default:
		c.followUps.run(ctx, func(ctx context.Context) { _ = tx.unlock(ctx, b, 0) })
	}
	return err
}

// end returns the writes in key order and makes further writes fail.
func (tx *Tx) end() *batch {
	tx.writable = false
	if tx.writes == nil {
		return &batch{}
	}
	b := &batch{items: make([]item, 0, tx.writes.Len())}
	tx.writes.Ascend(func(p Pair) bool {
		b.items = append(b.items, item{key: p.Key, value: p.Value, place: mvcc.EncodeKey(p.Key)})
		return true
	})
	b.primary = b.items[0].key
	return b
}

// decide runs both phases up to the commit of the primary key, and keeps the locks alive
// meanwhile. It returns the results of commitPrimary.
func (tx *Tx) decide(ctx context.Context, b *batch) (taken int, version uint64, err error) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	ttl := timeToLive(b)
	tx.keepAlive(ctx, b.primary, ttl)
	if err := tx.prewrite(ctx, end, b, ttl); err != nil {
		return 0, 0, err
	}
	return tx.commitPrimary(ctx, b)
}

// prewrite locks all keys, in all regions concurrently. It is idempotent. At the first error it
// calls abort, which ends ctx, so that a doomed transaction does not wait for other locks.
func (tx *Tx) prewrite(ctx context.Context, abort func(), b *batch, ttl time.Duration) error {
	var first error
	var failure sync.Once
	pushable := tx.client.pushable()
	_ = tx.client.inGroups(ctx, b, func(ctx context.Context, from, to int) (int, error) { // its error may be a later one
		var taken int
		p := tx.client.newRetrier("prewrite")
		_, _, err := tx.send(ctx, tx.client.group(b, p.op, from, to, &taken, func(items []item, size int) command {
			age := tx.client.options.Env.Now().Sub(tx.began) // a lock's time counts from the start
			cmd := &prewriteCommand{items: items, size: size, primary: b.primary, start: tx.start, ttl: age + ttl, pushable: pushable}
			for i := range items {
				cmd.again = cmd.again || items[i].sent
				items[i].sent = true
			}
			return cmd
		}), &p, 0)
		for i := from; i < to; i++ {
			it := &b.items[i]
			it.locked = it.locked || it.sent && p.unanswered || err == nil && i < from+taken
		}
		if err != nil {
			failure.Do(func() { first = err })
			abort()
		}
		return taken, err
	})
	return first
}

// A reader pushes the commit timestamp of a lock that it meets, and the writer must then get a
// later one. A steady stream of readers can always be faster. So after maxPushes a transaction
// gives up, and for starvedFor the client writes locks that readers have to wait for.
const (
	maxPushes  = 8
	starvedFor = time.Minute
)

func (c *Client) pushable() bool {
	starved := c.starved.Load()
	return starved == nil || c.options.Env.Now().Sub(*starved) > starvedFor
}

// commitPrimary commits the primary key and the other keys of its group, and returns their
// number and the commit timestamp. It retries unanswered attempts, which is safe because a
// store commits a transaction only once.
//
// Once a request has left, only the state of the primary lock gives a definite answer. A region
// error does not: a proxy may have repeated the request, and the copy may still arrive.
func (tx *Tx) commitPrimary(ctx context.Context, b *batch) (taken int, version uint64, err error) {
	c := tx.client
	p := c.newRetrier("commit")
	for range maxPushes {
		if version, err = c.timestamp(ctx); err != nil {
			return 0, 0, err
		}
		taken = 0 // until a request is made
		a, _, err := c.retry(ctx, c.group(b, p.op, 0, c.cut(b, 0), &taken, tx.committing(version)), &p)
		if err == nil {
			e := a.(*kvrpcpb.CommitResponse).Error
			if e.GetCommitTsExpired() != nil {
				continue // a reader has pushed the lock, so no attempt with this version can succeed
			}
			_, err = blockingLocks(p.op, e)
		}
		if err != nil && taken > 0 && !errors.Is(err, ErrConflict) {
			err = &OutcomeUnknown{Op: p.op, Cause: &undecided{cause: err, start: tx.start, primary: b.primary}}
		}
		return taken, version, err
	}
	now := c.options.Env.Now()
	c.starved.Store(&now)
	return 0, 0, ErrConflict
}

func (tx *Tx) committing(version uint64) func([]item, int) command {
	return func(items []item, _ int) command {
		return &commitCommand{keys: keysOf(items), start: tx.start, commit: version}
	}
}

// unlock commits the transaction's locks at version. If version is 0, it rolls them back, which
// also prevents late ones. After an error, other clients resolve the locks that remain.
func (tx *Tx) unlock(ctx context.Context, b *batch, version uint64) error {
	b.items = slices.DeleteFunc(b.items, func(it item) bool { return !it.locked })
	name, ask := "commit", tx.committing(version)
	if version == 0 {
		name, ask = "roll back", func(items []item, _ int) command { return &rollbackCommand{keys: keysOf(items), start: tx.start} }
	}
	return tx.logRemains(tx.client.sendAll(ctx, name, b, ask))
}

// logRemains logs and returns the error of a failed attempt to remove the transaction's locks.
func (tx *Tx) logRemains(err error) error {
	if err != nil {
		tx.client.options.Logger.Debug("locks of a finished transaction remain", "start", tx.start, "err", err)
	}
	return err
}

// sendAll sends a command for all keys, region by region.
func (c *Client) sendAll(ctx context.Context, name string, b *batch, ask func([]item, int) command) error {
	return c.inGroups(ctx, b, func(ctx context.Context, from, to int) (int, error) {
		var taken int
		a, _, err := c.do(ctx, c.group(b, name, from, to, &taken, ask))
		if err == nil {
			_, err = blockingLocks(name, keyErrors(a)...)
		}
		return taken, err
	})
}
