package client

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"iter"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/txnend"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
	"github.com/flotillakv/flotilla/kv/client/internal/tasks"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// The limits of an Ending.
const (
	endingParts      = 256
	endingKeys       = 20
	brokenEndingKeys = 1 << 17 // more than the secondary keys that clients list
)

// PlanEnd returns what ForceEnd would do with the transaction that started at start. It
// changes nothing. It asks every region that the client sees for its locks.
func (c internals) PlanEnd(ctx context.Context, start Timestamp) (*txnend.Ending, error) {
	c.Client = c.lastSite()
	in, err := c.txnKeys(ctx)
	if err != nil {
		return nil, err
	}
	e, err := c.planEnd(ctx, in, start)
	stripEnding(in, e)
	return e, err
}

// planEnd is like PlanEnd, but returns whole keys.
func (c *Client) planEnd(ctx context.Context, in *scope.Keys, start Timestamp) (*txnend.Ending, error) {
	e := &txnend.Ending{Start: uint64(start)}
	if now, err := c.Now(ctx); err != nil || start > now {
		return e, err
	}
	for held, err := range c.locksOf(ctx, in, start) {
		if err != nil {
			return nil, err
		}
		part := partOf(e, held[0])
		if part == nil && len(e.Parts) == endingParts {
			e.Omitted += len(held)
			continue
		}
		if part == nil {
			e.Parts = append(e.Parts, txnend.Part{Primary: held[0].PrimaryLock})
			part = &e.Parts[len(e.Parts)-1]
			if err := c.examine(ctx, uint64(start), part); err != nil {
				return nil, err
			}
		}
		addLocks(part, held)
	}
	e.Consent = consentOf(e)
	return e, nil
}

// ForceEnd ends the transaction that started at start, even if its locks have not expired, and
// returns what it has done. It is for the locks of a faulty client, which nothing else ends.
//
// A transaction that keeps to the protocol stays atomic: it is committed if it has committed, also
// during the call, and otherwise its client gets a conflict. A broken async commit cannot stay atomic.
// ForceEnd refuses to end it unless consent is the Consent of a plan that still holds.
//
// After an error any of the locks may remain, and another call continues the work.
func (c internals) ForceEnd(ctx context.Context, start Timestamp, consent string) (*txnend.Ending, error) {
	c.Client = c.lastSite()
	in, err := c.txnKeys(ctx)
	if err != nil {
		return nil, err
	}
	e, err := c.planEnd(ctx, in, start)
	defer stripEnding(in, e)
	if err != nil || len(e.Parts) == 0 {
		return e, err
	}
	if e.Consent != "" && e.Consent != consent {
		reason := fmt.Sprintf("transaction %d would be committed only in part, and not as in the confirmed plan; nothing was done", start)
		return nil, &Refused{Op: "end transaction", Reason: reason}
	}
	for i := range e.Parts {
		if err := c.decidePart(ctx, uint64(start), &e.Parts[i]); err != nil {
			return nil, err
		}
	}
	for held, err := range c.locksOf(ctx, in, start) {
		if err != nil {
			return nil, err
		}
		if part := partOf(e, held[0]); part != nil {
			if err := c.endInPart(ctx, part, held); err != nil {
				return nil, err
			}
		}
	}
	return e, nil
}

// endInPart ends some locks of a decided part.
func (c *Client) endInPart(ctx context.Context, part *txnend.Part, held []*kvrpcpb.LockInfo) error {
	if !part.Prewritten && !wire.IsPessimistic(held[0]) { // the transaction has begun to commit since the plan
		part.Prewritten = true
		if err := c.decidePart(ctx, held[0].LockVersion, part); err != nil {
			return err
		}
	}
	return c.endLocks(ctx, held, part.Commit)
}

// decidePart makes the outcome of a part final, and stores it in the part. The plan may be stale,
// so the outcome comes from the primary key, as for any resolver. Only a commit that a secondary key
// has already is taken from the plan.
//
// Pessimistic locks may name a former primary key, which must not get a rollback record. Without its
// primary lock, a pessimistic transaction cannot commit anyway.
func (c *Client) decidePart(ctx context.Context, start uint64, part *txnend.Part) error {
	if part.Found == txnend.FoundBroken {
		if err := c.sendAll(ctx, "resolve lock", newTxBatch([][]byte{part.Decider}), func(items []item, _ int) command {
			return &wire.Resolve{Keys: keysOf(items), Start: start, Commit: part.Commit, Decided: true}
		}); err != nil {
			return err
		}
	}
	check := wire.Check{Primary: part.Primary, Start: start, Now: endOfTime, Expired: true, Pessimistic: !part.Prewritten}
	status, err := c.followPrimaries(ctx, check)
	if err == nil && status.live {
		err = errNotEnded
	}
	part.Commit = status.commit
	return err
}

// locksOf returns the locks of a transaction, in groups that name the same primary key.
func (c *Client) locksOf(ctx context.Context, in *scope.Keys, start Timestamp) iter.Seq2[[]*kvrpcpb.LockInfo, error] {
	return func(yield func([]*kvrpcpb.LockInfo, error) bool) {
		from, to := in.Range(nil, nil)
		for page, err := range c.pagesOfLocks(ctx, from, to, start) {
			if err != nil {
				yield(nil, err)
				return
			}
			for _, held := range wire.ByTransaction(page) {
				if held[0].LockVersion == uint64(start) && !yield(held, nil) {
					return
				}
			}
		}
	}
}

// examine finds the state of a part, and the outcome that follows from it.
func (c *Client) examine(ctx context.Context, start uint64, part *txnend.Part) error {
	ch, err := c.chainFrom(ctx, start, part.Primary)
	part.Decider = ch.last
	switch s := ch.state; {
	case err != nil:
		return err
	case len(ch.cycle) > 0:
		part.Found = txnend.FoundCycle
	case s.commit != 0:
		part.Found, part.Commit = txnend.FoundCommitted, s.commit
	case s.rolledBack:
		part.Found = txnend.FoundRolledBack
	case s.lock.GetUseAsyncCommit():
		return c.examineAsync(ctx, s.lock, part)
	default:
		part.Found = txnend.FoundUndecided
	}
	return nil
}

// statesOfSecondaries reads the secondary keys of an async commit. It cannot use checkSecondaries,
// which rolls back a key that is not locked yet.
//
// A healthy transaction may lock one key just after it was read, and commit another just before. So
// if a key is committed, the keys without a trace of the transaction are read again.
func (c *Client) statesOfSecondaries(ctx context.Context, primary *kvrpcpb.LockInfo) ([]keyState, error) {
	states := make([]keyState, len(primary.Secondaries))
	read := func() error {
		requests := tasks.NewGroup(c.options.Env, maxGroups)
		for i, key := range primary.Secondaries {
			if states[i] == (keyState{}) {
				requests.Start(func() (err error) {
					states[i], err = c.stateAt(ctx, primary.LockVersion, key)
					if wire.IsPessimistic(states[i].lock) { // the key is not prewritten
						states[i] = keyState{}
					}
					return err
				})
			}
		}
		return requests.Wait()
	}
	err := read()
	if err == nil && slices.ContainsFunc(states, func(s keyState) bool { return s.commit != 0 }) {
		err = read()
	}
	return states, err
}

// examineAsync predicts the result of endAsyncCommit.
func (c *Client) examineAsync(ctx context.Context, primary *kvrpcpb.LockInfo, part *txnend.Part) error {
	states, err := c.statesOfSecondaries(ctx, primary)
	if err != nil {
		return err
	}
	var committed, lost [][]byte
	commit, minCommit := uint64(0), primary.MinCommitTs
	for i, s := range states {
		commit, minCommit = max(commit, s.commit), max(minCommit, s.lock.GetMinCommitTs())
		if s.commit != 0 {
			committed = append(committed, primary.Secondaries[i])
		} else if s.lock == nil {
			lost = append(lost, primary.Secondaries[i])
		}
	}
	switch {
	case commit != 0 && len(lost) > 0:
		part.Found, part.Commit, part.Committed, part.Lost = txnend.FoundBroken, commit, committed, lost
	case commit != 0:
		part.Found, part.Commit = txnend.FoundCommitted, commit
	case slices.ContainsFunc(states, func(s keyState) bool { return s.rolledBack }):
		part.Found = txnend.FoundRolledBack
	case slices.ContainsFunc(states, func(s keyState) bool { return !s.lock.GetUseAsyncCommit() }):
		part.Found = txnend.FoundUndecided
	default:
		part.Found, part.Commit = txnend.FoundPrewritten, minCommit
	}
	return nil
}

// stripEnding removes the keyspace's prefix from the keys of e, which may be nil.
func stripEnding(in *scope.Keys, e *txnend.Ending) {
	for i := 0; e != nil && i < len(e.Parts); i++ {
		p := &e.Parts[i]
		if p.WholeKeys = in.Outside(p.Primary) || slices.ContainsFunc(slices.Concat(p.Committed, p.Lost), in.Outside); !p.WholeKeys {
			p.Primary, p.Keys, p.Committed, p.Lost = in.Strip(p.Primary), in.StripAll(p.Keys), in.StripAll(p.Committed), in.StripAll(p.Lost)
		}
	}
}

// partOf returns the part that a lock belongs to, or nil.
func partOf(e *txnend.Ending, l *kvrpcpb.LockInfo) *txnend.Part {
	i := slices.IndexFunc(e.Parts, func(p txnend.Part) bool { return slices.Equal(p.Primary, l.PrimaryLock) })
	if i < 0 {
		return nil
	}
	return &e.Parts[i]
}

func addLocks(p *txnend.Part, held []*kvrpcpb.LockInfo) {
	limit := endingKeys
	if p.Found == txnend.FoundBroken {
		limit = brokenEndingKeys
	}
	p.Locks += len(held)
	p.Prewritten = p.Prewritten || !wire.IsPessimistic(held[0])
	p.Keys = append(p.Keys, wire.LockedKeys(held[:min(len(held), limit-len(p.Keys))])...)
}

func consentOf(e *txnend.Ending) string {
	sum, broken := sha256.New(), false
	for _, p := range e.Parts {
		if p.Found == txnend.FoundBroken {
			broken = true
			fmt.Fprintf(sum, "%d %d %q %q\n", e.Start, p.Commit, p.Decider, p.Lost)
		}
	}
	if !broken {
		return ""
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}
