package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// committer is a commit in progress. Its batch holds the writes in key order, and later the
// keys whose locks remain to be removed. The primary key is the first key that a pessimistic
// transaction has locked, and otherwise the smallest written one.
type committer struct {
	batch
	tx        *Tx
	first     int         // the index of the primary key, until the transaction is decided
	forUpdate uint64      // the largest of the pessimistic locks
	scanned   []readRange // to validate; see tx_phantoms.go
	plan      plan
	got       prewritten
	renewal   renewal
}

// commit decides the transaction, and then removes its locks, usually in the background.
func (tx *Tx) commit(ctx context.Context) error {
	defer tx.releaseLater(ctx) // ends the heartbeats, and the locks that are not part of the commit
	k, err := tx.prepare(ctx)
	if k == nil {
		return tx.endWith(ctx, err)
	}
	version, err := k.decide(ctx)
	c := tx.client
	switch {
	case err == nil:
		tx.committed = version
		if len(k.items) > 0 {
			k.commitRest(ctx, version)
		}
	case IsOutcomeUnknown(err):
		c.followUps.Run(ctx, func(ctx context.Context) {
			version, err := c.settle(ctx, tx.start, k.primary)
			if tx.logRemains(err) == nil {
				_ = k.unlock(ctx, version)
			}
		})
	case errors.Is(err, ErrConflict) && k.unlock(ctx, 0) == nil: // before the next try meets these locks
	default:
		c.followUps.Run(ctx, func(ctx context.Context) { _ = k.unlock(ctx, 0) })
	}
	return err
}

// prepare returns the commit of the transaction, or nil if it has nothing to commit. It takes the
// remaining locks of a pessimistic one.
func (tx *Tx) prepare(ctx context.Context) (*committer, error) {
	items, err := tx.itemsToCommit()
	if len(items) == 0 {
		return nil, err
	}
	if tx.writeOnly {
		if err := tx.takeStart(ctx); err != nil {
			return nil, err
		}
	}

	k := &committer{tx: tx, batch: batch{items: items}, scanned: tx.scanned.ranges()}
	k.first = max(0, slices.IndexFunc(items, func(it item) bool { return !it.lockOnly }))
	if l := tx.locker; l != nil {
		if err := l.lockAll(ctx, items); err != nil {
			return nil, err
		}
		l.handOver(items)
		for i, it := range items {
			if k.forUpdate = max(k.forUpdate, it.forUpdate); bytes.Equal(it.key, l.primary) {
				k.first = i
			}
		}
	}
	k.primary = items[k.first].key
	k.renewal = renewal{tx: tx, primary: k.primary, ttl: min(timeToLive(items), cmp.Or(tx.lockLimit, maxLockTTL))}
	return k, nil
}

// decide returns the commit timestamp as soon as the transaction has committed, and keeps its
// locks alive until then.
func (k *committer) decide(ctx context.Context) (version uint64, err error) {
	k.tx.client.heartbeats.Add(&k.renewal.entry, &k.renewal)
	defer k.tx.client.heartbeats.Remove(&k.renewal.entry)
	switch err := k.prewrite(ctx); {
	case err != nil && k.mayCommit():
		return k.afterDoubt(ctx, err)
	case err != nil && isErased(err): // no attempt has committed, so a new transaction is safe
		return 0, ErrConflict
	case err != nil:
		return 0, err
	case k.got.committed != 0:
		k.items = nil
		return k.got.committed, nil
	case k.plan.async && !k.got.fellBack:
		return k.got.minCommit, nil
	}
	return k.commitPrimary(ctx)
}

// afterDoubt handles the error of prewrites that may commit the transaction nevertheless. The
// client must not just roll their locks back, because a resolver may be committing them. If only
// another lock was in the way, the stores are answering, and the caller gets a definite outcome.
func (k *committer) afterDoubt(ctx context.Context, cause error) (version uint64, err error) {
	if !k.got.blocked || ctx.Err() != nil {
		return 0, k.unknown(cause)
	}
	switch version, err = k.tx.client.settle(ctx, k.tx.start, k.primary); {
	case err != nil:
		return 0, k.unknown(err)
	case version == 0:
		return 0, cause
	}
	return version, nil
}

func (k *committer) unknown(cause error) error {
	cluster := k.tx.client.options.ClusterID
	return &OutcomeUnknown{Op: "commit", Cause: &undecided{cause: cause, cluster: cluster, start: k.tx.start, primary: k.primary}}
}

// A reader pushes the commit timestamp of a lock that it meets, and the writer must then get a
// later one. A steady stream of readers can always be faster. So after maxPushes a transaction
// gives up, and for starvedFor the client commits in two phases, with locks that readers have to wait for.
const (
	maxPushes  = 8
	starvedFor = time.Minute
)

func (c *Client) pushable() bool {
	starved := c.starved.Load()
	return starved == nil || c.options.Env.Now().Sub(*starved) > starvedFor
}

// commitPrimary is the second of two phases. It commits the primary key and the other keys of its
// group, and returns the commit timestamp. It retries unanswered attempts, which is safe because a
// store commits a transaction only once.
func (k *committer) commitPrimary(ctx context.Context) (version uint64, err error) {
	c := k.tx.client
	p := c.newRetrier("commit")
	for range maxPushes {
		var taken int
		var a answer
		if version, err = k.commitTimestamp(ctx); err == nil {
			a, _, err = c.retry(ctx, c.group(&k.batch, p.op, k.first, c.cut(&k.batch, k.first), &taken, k.tx.committing(version)), &p)
		}
		response, _ := a.(*kvrpcpb.CommitResponse)
		if response.GetError().GetCommitTsExpired() != nil {
			continue // a reader has pushed the lock, so no attempt with this version can succeed
		}
		if err == nil {
			_, err = blockingLocks(p.op, response.Error)
		}
		// Once a request has left, only the state of the primary lock gives a definite answer. A
		// region error does not: a proxy may have repeated the request, and the copy may still arrive.
		doubt := taken > 0 && (p.unanswered || !notAdmitted(err))
		switch {
		case err == nil:
			k.items = slices.Delete(k.items, k.first, k.first+taken)
			return cmp.Or(response.CommitVersion, version), nil // they differ after a lost one-phase commit
		case !errors.Is(err, ErrConflict) && (doubt || k.mayCommit()):
			return 0, k.unknown(err)
		}
		return 0, err
	}
	now := c.options.Env.Now()
	c.starved.Store(&now)
	return 0, ErrConflict
}

// commitTimestamp returns a timestamp at which the prewritten transaction may commit.
func (k *committer) commitTimestamp(ctx context.Context) (uint64, error) {
	now, err := k.tx.client.timestamp(ctx)
	if err != nil {
		return 0, err
	}
	version := max(now, k.got.minCommit, k.forUpdate+1)
	if len(k.scanned) == 0 {
		return version, nil
	}

	if version > now { // the scheduler could still give it to an insert that follows the validation
		if err := k.tx.client.reach(ctx, Timestamp(version)); err != nil {
			return 0, err
		}
	}
	return version, k.validateScans(ctx, version)
}

func (tx *Tx) committing(version uint64) func([]item, int) command {
	return func(items []item, _ int) command {
		return &wire.Commit{Keys: keysOf(items), Start: tx.start, Commit: version}
	}
}

func (tx *Tx) rollingBack(items []item, _ int) command {
	return &wire.Rollback{Keys: keysOf(items), Start: tx.start}
}

// commitRest commits the remaining keys of a transaction that has committed, which are all locked.
// It waits only if the client has too many tasks in the background.
func (k *committer) commitRest(ctx context.Context, version uint64) {
	c, ask := k.tx.client, k.tx.committing(version)
	if !c.followUps.Begin() {
		_ = k.unlock(ctx, version)
		return
	}

	q := c.queue(c.ctx, &k.batch, func(from, to int) command { return ask(k.items[from:to], 0) })
	if q == nil {
		c.followUps.Continue(func(ctx context.Context) { _ = k.unlock(ctx, version) })
		return
	}

	q.calls.Then(func(good bool) {
		if good {
			q.answers(func(command, answer) {})
			c.followUps.End()
			return
		}
		c.followUps.Continue(func(ctx context.Context) {
			_ = k.tx.logRemains(q.serve(ctx, c.sending("commit", &k.batch, ask)))
		})
	})
}

// unlock commits the transaction's locks at version. If version is 0, it rolls them back, which
// also prevents late ones. After an error, other clients resolve the locks that remain.
func (k *committer) unlock(ctx context.Context, version uint64) error {
	tx, b := k.tx, &k.batch
	b.items = slices.DeleteFunc(b.items, func(it item) bool { return !it.locked && it.forUpdate == 0 })
	name, ask := "commit", tx.committing(version)
	if version == 0 {
		name, ask = "roll back", tx.rollingBack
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
	return c.inGroups(ctx, b, c.sending(name, b, ask))
}

// sending returns the function that serves one group for sendAll.
func (c *Client) sending(name string, b *batch, ask func([]item, int) command) serveGroup {
	return func(ctx context.Context, from, to int) (int, error) {
		var taken int
		a, _, err := c.do(ctx, c.group(b, name, from, to, &taken, ask))
		if err == nil {
			_, err = blockingLocks(name, wire.KeyErrors(a)...)
		}
		return taken, err
	}
}
