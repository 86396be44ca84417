package client

import (
	"bytes"
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// keyState is the state of a transaction on one key. It is zero if the transaction has not reached
// the key.
type keyState struct {
	lock       *kvrpcpb.LockInfo
	commit     uint64
	rolledBack bool
}

// stateAt returns the state of a transaction on any key. It changes nothing, because no lock has
// expired at time 0, and a store removes no pessimistic lock that names another key if the check
// says that it is about one.
func (c *Client) stateAt(ctx context.Context, start uint64, key []byte) (keyState, error) {
	check := &wire.Check{Primary: key, Start: start, Pessimistic: true}
	a, _, err := c.do(ctx, c.atKey(key, check))
	if err != nil {
		return keyState{}, err
	}
	status := a.(*kvrpcpb.CheckTxnStatusResponse)
	switch e := status.Error; {
	case e.GetTxnNotFound() != nil:
		return keyState{}, nil
	case e.GetPrimaryMismatch().GetLockInfo() != nil:
		return keyState{lock: e.PrimaryMismatch.LockInfo}, nil
	case e != nil:
		_, err := blockingLocks(check.Name(), e)
		return keyState{}, err
	}
	ended := status.LockTtl == 0
	return keyState{lock: status.LockInfo, commit: status.CommitVersion, rolledBack: ended && status.CommitVersion == 0}, nil
}

// chain leads from the primary key that a lock names to the key that decides. They differ only if a
// client has broken the protocol, so that the lock on the named key names yet another. A
// pessimistic lock ends the chain: its key is not prewritten, whatever primary key it names.
type chain struct {
	links []*kvrpcpb.LockInfo // the locks that name another key
	cycle []*kvrpcpb.LockInfo // the last links, if they name each other

	last  []byte   // the key that decides; in a cycle the smallest, so that all resolvers agree
	state keyState // of last, unless there is a cycle
}

func (c *Client) chainFrom(ctx context.Context, start uint64, primary []byte) (ch chain, err error) {
	seen := map[string]int{}
	for ch.last = primary; ; ch.last = ch.state.lock.PrimaryLock {
		if first, again := seen[string(ch.last)]; again {
			ch.cycle = ch.links[first:]
			ch.last, ch.state = slices.MinFunc(wire.LockedKeys(ch.cycle), bytes.Compare), keyState{}
			return ch, nil
		}
		ch.state, err = c.stateAt(ctx, start, ch.last)
		if err != nil || ch.state.lock == nil || wire.IsPessimistic(ch.state.lock) || bytes.Equal(ch.state.lock.PrimaryLock, ch.last) {
			return ch, err
		}
		seen[string(ch.last)] = len(ch.links)
		ch.links = append(ch.links, ch.state.lock)
	}
}

// followPrimaries is like txStatus, but also serves a primary key whose own lock names another key.
// Every lock shares the outcome of the key that it names. So it is not enough that the lock on the
// primary key has expired: it may belong to a transaction that is alive or committed. Only a cycle
// has no such key, and is rolled back when all of its locks have expired.
func (c *Client) followPrimaries(ctx context.Context, check wire.Check) (txStatus, error) {
	if check.Pessimistic {
		return c.txStatus(ctx, check)
	}
	ch, err := c.chainFrom(ctx, check.Start, check.Primary)
	if err != nil {
		return txStatus{}, err
	}
	if len(ch.links) == 0 {
		return c.txStatus(ctx, check)
	}
	if len(ch.cycle) > 0 {
		if slices.ContainsFunc(ch.cycle, func(l *kvrpcpb.LockInfo) bool { return !expired(l, check.Now) }) {
			return txStatus{live: true}, nil
		}
		if err := c.resolve(ctx, check.Start, 0, [][]byte{ch.last}); err != nil {
			return txStatus{}, err
		}
	}
	check.Primary, check.Reader = ch.last, 0
	check.Expired = check.Expired && expired(ch.links[len(ch.links)-1], check.Now)
	status, err := c.txStatus(ctx, check)
	if err != nil || status.live {
		return status, err
	}
	return status, c.resolve(ctx, check.Start, status.commit, wire.LockedKeys(ch.links))
}
