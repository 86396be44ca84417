package client

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

// Other clients may remove a lock after its time to live: lockTTL, plus lockTTL for each
// MiB that the transaction writes, up to maxLockTTL.
const (
	lockTTL    = 3 * time.Second
	maxLockTTL = 20 * time.Second
)

// commit writes the transaction in two phases. First it locks every key. Then it commits
// the primary key, the smallest one, which decides the transaction. Every lock names the
// primary key, so the remaining keys are committed in the background.
func (tx *Tx) commit(ctx context.Context) error {
	b := tx.end()
	if len(b.items) == 0 {
		return nil
	}
	committed, version := 0, uint64(0)
	err := tx.prewrite(ctx, b)
	if err == nil {
		committed, version, err = tx.commitPrimary(ctx, b)
	}
	switch {
	case err == nil:
		if rest := (&batch{items: b.items[committed:]}); len(rest.items) > 0 {
			tx.client.followUps.run(func() { tx.commitRest(rest, version) })
		}
	case errors.Is(err, ErrConflict):
		tx.rollBack(ctx, b) // before the next try meets these locks
	case !IsOutcomeUnknown(err):
		tx.client.followUps.run(func() { tx.rollBack(tx.client.ctx, b) })
	}
	return err
}

// end returns the writes in key order and makes further writes fail.
func (tx *Tx) end() *batch {
	b := &batch{items: make([]item, 0, len(tx.writes))}
	for key, value := range tx.writes {
		b.items = append(b.items, item{key: []byte(key), value: value, place: mvcc.EncodeKey([]byte(key))})
	}
	slices.SortFunc(b.items, func(a, b item) int { return bytes.Compare(a.key, b.key) })
	if len(b.items) > 0 {
		b.primary = b.items[0].key
	}
	tx.writes = nil
	return b
}

// prewrite locks all keys, in all regions concurrently. It is idempotent.
func (tx *Tx) prewrite(ctx context.Context, b *batch) error {
	size := 0
	for _, it := range b.items {
		size += len(it.key) + len(it.value)
	}
	ttl := min(lockTTL+lockTTL*time.Duration(size)/(1<<20), maxLockTTL)
	return tx.client.inGroups(ctx, b, func(ctx context.Context, from, to int) (int, error) {
		var taken int
		err := tx.lock(ctx, tx.client.group(b, "prewrite", from, to, &taken, func(items []item, size int) command {
			age := tx.client.options.Env.Now().Sub(tx.began) // a lock's time counts from the start
			cmd := &prewriteCommand{items: items, size: size, primary: b.primary, start: tx.start, ttl: age + ttl}
			for i := range items {
				cmd.again = cmd.again || items[i].sent
				items[i].sent = true
			}
			return cmd
		}))
		if errors.Is(err, ErrConflict) { // the store has locked nothing
			for i := range taken {
				b.items[from+i].sent = false
			}
		}
		return taken, err
	})
}

// commitPrimary commits the primary key and the other keys of its group, and returns their
// number and the commit timestamp. It retries unanswered attempts, which is safe because a
// store commits a transaction only once.
func (tx *Tx) commitPrimary(ctx context.Context, b *batch) (taken int, version uint64, err error) {
	p := tx.client.newRetrier("commit")
	for {
		if version, err = tx.client.timestamp(ctx); err != nil {
			return 0, 0, err
		}
		a, _, err := tx.client.retry(ctx, tx.client.group(b, p.op, 0, tx.client.cut(b, 0), &taken, tx.committing(version)), &p)
		if err != nil {
			return 0, 0, p.outcome(err)
		}
		e := a.(*kvrpcpb.CommitResponse).Error
		if e.GetCommitTsExpired() == nil {
			_, err = blockingLocks(p.op, e)
			if err != nil && !errors.Is(err, ErrConflict) {
				err = p.outcome(err)
			}
			return taken, version, err
		}
		// A reader pushed the commit timestamp, so no earlier attempt has succeeded or will.
		p.unanswered = false
		if err := p.hop(ctx, errors.New("the commit time has expired")); err != nil {
			return 0, 0, err
		}
	}
}

// outcome returns err, wrapped in *OutcomeUnknown if an earlier attempt may have succeeded.
func (p *retrier) outcome(err error) error {
	if p.unanswered {
		return &OutcomeUnknown{Op: p.op, Cause: err}
	}
	return err
}

func (tx *Tx) committing(version uint64) func([]item, int) command {
	return func(items []item, _ int) command {
		return &commitCommand{keys: keysOf(items), start: tx.start, commit: version}
	}
}

// commitRest commits the remaining keys. If it fails, their next reader commits them.
func (tx *Tx) commitRest(b *batch, version uint64) {
	if err := tx.client.endLocks(tx.client.ctx, "commit", b, tx.committing(version)); err != nil {
		tx.client.options.Logger.Debug("locks of a committed transaction remain", "err", err)
	}
}

// rollBack removes the locks of a transaction that has failed, and prevents late ones.
func (tx *Tx) rollBack(ctx context.Context, b *batch) {
	b.items = slices.DeleteFunc(b.items, func(it item) bool { return !it.sent })
	if err := tx.client.endLocks(ctx, "roll back", b, func(items []item, _ int) command {
		return &rollbackCommand{keys: keysOf(items), start: tx.start}
	}); err != nil {
		tx.client.options.Logger.Debug("locks of a failed transaction remain", "err", err)
	}
}

// endLocks sends a command for all keys, region by region.
func (c *Client) endLocks(ctx context.Context, name string, b *batch, ask func([]item, int) command) error {
	return c.inGroups(ctx, b, func(ctx context.Context, from, to int) (int, error) {
		var taken int
		a, _, err := c.do(ctx, c.group(b, name, from, to, &taken, ask))
		if err == nil {
			_, err = blockingLocks(name, keyErrors(a)...)
		}
		return taken, err
	})
}
