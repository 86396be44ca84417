package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// commitWindow is how far a store may place a commit after the timestamp that the client fetched
// for it. Beyond that the store falls back to two phases. It is less than lockTTL, so a lock
// outlives the latest time at which its transaction can commit.
const commitWindow = 2 * time.Second

// plan is what the prewrites of a transaction ask for.
type plan struct {
	onePhase, async bool
	minCommit       uint64        // 0 for locks that readers cannot push
	maxCommit       uint64        // 0 for two phases
	age             time.Duration // of the transaction by the scheduler's clock, if known
}

// makePlan chooses the protocols to try.
//
// A store calculates a commit timestamp from the reads that it has served itself. Without a new
// timestamp as the minimum, that could be below a commit that has already succeeded on another
// store, or below the start of a transaction that began before Commit was called. The start of a
// write-only transaction is such a timestamp.
func (k *committer) makePlan(ctx context.Context, oneGroup bool) (err error) {
	c := k.tx.client
	if len(k.scanned) > 0 {
		// The validation comes between two phases. Readers must not push the commit timestamp, because
		// each push would need another validation, during which the next reader would push it again.
		return nil
	}
	if !c.pushable() {
		return nil // after a fallback, readers could push the locks
	}
	k.plan = plan{
		onePhase:  c.options.Protocol == OnePhase && oneGroup,
		async:     c.options.Protocol <= AsyncCommit && fitsAsyncCommit(k.items),
		minCommit: max(k.tx.start, k.forUpdate) + 1,
	}
	if !k.plan.onePhase && !k.plan.async {
		return nil
	}

	now := max(k.tx.start, k.tx.after)
	if !k.tx.writeOnly && k.tx.after == 0 {
		if now, err = c.timestamp(ctx); err != nil {
			return err
		}
	}
	k.plan.minCommit = now + 1
	k.plan.maxCommit = now + base.DurationTS(commitWindow)
	k.plan.age = Timestamp(now).Time().Sub(k.tx.StartTS().Time())
	return nil
}

// prewritten is what the stores have answered to the prewrites.
type prewritten struct {
	mu        sync.Mutex
	err       error  // the first one
	blocked   bool   // the lock of another transaction, or the loss of its own, caused err
	rejected  bool   // a store will never lock one of the keys
	fellBack  bool   // a store has written a lock that needs two phases
	minCommit uint64 // the largest of the locks
	committed uint64 // in one phase

	// Only a group of all keys sets these, and it has no concurrent one.
	triedOnePhase bool
	divided       bool // a request had only some of the keys
}

// prewrite locks all keys, in all regions concurrently, or commits them in one phase. It is
// idempotent.
func (k *committer) prewrite(ctx context.Context) error {
	c := k.tx.client
	oneGroup := c.cut(&k.batch, 0) == len(k.items)
	if err := k.makePlan(ctx, oneGroup); err != nil {
		return err
	}

	q := c.queue(ctx, &k.batch, func(from, to int) command { return k.prewriteOf(from, to, to-from == len(k.items)) })
	if q == nil || !q.succeeds(ctx) {
		return k.prewriteInGroups(ctx, q)
	}

	q.answers(func(cmd command, a answer) { k.got.succeed(cmd.(*wire.Prewrite), a.(*kvrpcpb.PrewriteResponse)) })
	for i := range k.items {
		k.items[i].reached, k.items[i].locked = true, true
	}
	return nil
}

// prewriteInGroups retries each group until it succeeds. q has the first attempts, or is nil. The
// first error ends all groups, so that a doomed transaction does not wait for other locks.
func (k *committer) prewriteInGroups(ctx context.Context, q *queuedBatch) error {
	ctx, abort := context.WithCancel(ctx)
	defer abort()

	serve := func(ctx context.Context, from, to int) (int, error) {
		taken, err := k.prewriteGroup(ctx, from, to)
		if err != nil {
			abort()
		}
		return taken, err
	}

	// The error of these calls may be a later one.
	if q != nil {
		_ = q.serve(ctx, serve)
	} else {
		_ = k.tx.client.inGroups(ctx, &k.batch, serve)
	}
	return k.got.err
}

func (k *committer) prewriteGroup(ctx context.Context, from, to int) (taken int, err error) {
	c := k.tx.client
	p := c.newRetrier("prewrite")
	var last *wire.Prewrite
	if q := k.items[from].queued; q.pending() {
		last = q.command.(*wire.Prewrite)
	}

	a, _, err := k.tx.send(ctx, c.group(&k.batch, p.op, from, to, &taken, func(items []item, _ int) command {
		last = k.prewriteOf(from, from+len(items), to-from == len(k.items))
		return last
	}), &p, 0)
	for i := from; i < to; i++ {
		it := &k.items[i]
		it.reached = it.reached || it.sent && p.reached
		it.locked = it.locked || it.sent && p.unanswered || err == nil && i < from+taken
	}
	if err != nil {
		k.got.fail(err, a, k.items[from].locked)
	} else {
		k.got.succeed(last, a.(*kvrpcpb.PrewriteResponse))
	}
	return taken, err
}

// prewriteOf returns the command for some items of a group. If the group has all keys and one
// region still holds them, it asks for one phase.
func (k *committer) prewriteOf(from, to int, groupHasAll bool) *wire.Prewrite {
	items, hasPrimary := k.items[from:to], from <= k.first && k.first < to
	age := max(k.plan.age, k.tx.client.options.Env.Now().Sub(k.tx.began)) // a lock's time counts from the start
	cmd := &wire.Prewrite{
		Mutations: mutationsOf(items), Size: requestSize(items), Primary: k.primary, Start: k.tx.start,
		TTL: age + k.renewal.ttl, MinCommit: k.plan.minCommit, MaxCommit: k.plan.maxCommit, ForUpdate: k.forUpdate,
	}
	if groupHasAll && k.plan.onePhase {
		k.got.divided = k.got.divided || len(items) < len(k.items)
		cmd.OnePhase = !k.got.divided
		k.got.triedOnePhase = k.got.triedOnePhase || cmd.OnePhase
	}
	if cmd.Async = k.plan.async && !cmd.OnePhase; cmd.Async && hasPrimary {
		cmd.Secondaries = slices.Delete(keysOf(k.items), k.first, k.first+1)
	}
	for i := range items {
		cmd.Again = cmd.Again || items[i].sent
		items[i].sent = true
		if items[i].lifetime != (lifetime{}) {
			k.tx.addLifetime(cmd.Mutations[i], items[i].lifetime, age)
		}
		if k.forUpdate != 0 {
			cmd.Locks = append(cmd.Locks, items[i].forUpdate)
		}
	}
	return cmd
}

func mutationsOf(items []item) []*kvrpcpb.Mutation {
	mutations, all := make([]*kvrpcpb.Mutation, len(items)), make([]kvrpcpb.Mutation, len(items))
	for i, it := range items {
		all[i].Key, all[i].Value = it.key, it.value
		if it.lockOnly {
			all[i].Op = kvrpcpb.Op_Lock
		} else if it.value == nil {
			all[i].Op = kvrpcpb.Op_Del
		}
		mutations[i] = &all[i]
	}
	return mutations
}

func (g *prewritten) succeed(cmd *wire.Prewrite, a *kvrpcpb.PrewriteResponse) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.minCommit = max(g.minCommit, a.MinCommitTs)
	if cmd.OnePhase {
		g.committed = a.OnePcCommitTs
	}
	g.fellBack = g.fellBack || cmd.OnePhase && a.OnePcCommitTs == 0 || cmd.Async && a.MinCommitTs == 0
}

// fail records the error of a group. a is the response to its last attempt, if any, and lost
// reports whether an earlier one may have taken effect.
//
// A store looks for the transaction's own lock and commit before it reports a conflict, so that
// is final. Any other refusal says nothing about a lost attempt. Nor is a missing pessimistic lock
// final: a late copy of the lock request may restore it, and a late copy of the prewrite then succeed.
func (g *prewritten) fail(err error, a answer, lost bool) {
	locks, _ := blockingLocks("prewrite", wire.KeyErrors(a)...) // err has the reason
	blocked := len(locks) > 0 || slices.ContainsFunc(wire.KeyErrors(a), wire.LockLost)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err == nil {
		g.err, g.blocked = err, blocked
	}
	if !blocked && (errors.Is(err, ErrConflict) || !lost && errors.As(err, new(*Refused))) {
		g.rejected = true
	}
}

// mayCommit reports whether the prewrites alone may have committed the transaction, or may still
// do so. Neither a region error nor another transaction's lock rules that out: a proxy may have
// repeated the request, and the copy may still arrive.
func (k *committer) mayCommit() bool {
	for i := range k.items {
		if !k.items[i].reached {
			return false
		}
	}
	return (k.plan.async || k.got.triedOnePhase) && !k.got.fellBack && !k.got.rejected
}
