package etcdstore

import (
	"bytes"
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// A store claims a turn when it has lost so many rounds in a row, and they have taken so long.
	lossesBeforeClaim = 2
	timeBeforeClaim   = 30 * time.Millisecond

	shortestTurn = 50 * time.Millisecond
	longestTurn  = 5 * time.Second
)

// turn keeps a slow store from starving. A commit succeeds only if no other store has written during
// its round, which never happens to a distant store beside a busy one that is near the journal.
//
// A store that keeps losing therefore writes a claim, which the others see in their next round. They
// hold their writes back until its commit deletes the claim, or until the time that it names has
// passed. Safety does not depend on any of this.
type turn struct {
	claim []byte    // as the last round has read it
	ends  time.Time // of that claim
	own   []byte    // the last claim of this store

	losses   int
	lostTime time.Duration
}

func (t *turn) observe(claim []byte) {
	if bytes.Equal(claim, t.claim) {
		return
	}

	var milliseconds int64
	_, _ = parseRowValue(claim, &milliseconds) // a missing or damaged claim ends at once
	t.claim, t.ends = claim, time.Now().Add(min(time.Duration(milliseconds)*time.Millisecond, longestTurn))
}

func (t *turn) isOwn() bool { return t.claim != nil && bytes.Equal(t.claim, t.own) }

func (t *turn) belongsToAnother() bool {
	return t.claim != nil && !t.isOwn() && time.Now().Before(t.ends)
}

// end lets a transaction delete the claim, which is the store's own or has ended.
func (t *turn) end(tx *client.Tx) error {
	if t.claim == nil {
		return nil
	}
	return tx.Delete(rowKey(etcdrow.Turn))
}

// isClaiming reports whether the gateway may have a claim that it has not used.
func (t *turn) isClaiming() bool { return t.losses > 0 }

// giveUp ends the gateway's turn if it has nothing to commit, and reports whether it has used tx.
func (t *turn) giveUp(ctx context.Context, tx *client.Tx) (used bool) {
	used = t.isOwn()
	if used && t.end(tx) == nil {
		_ = tx.Commit(ctx) // otherwise the claim ends with its time
	}
	t.losses, t.lostTime = 0, 0
	return used
}

// won follows a commit, which has deleted the claim.
func (t *turn) won() { t.claim, t.losses, t.lostTime = nil, 0, 0 }

// lost records a conflict of the round that began at start, and claims a turn if that is due.
func (t *turn) lost(ctx context.Context, kv *client.Client, start client.Timestamp, took time.Duration) {
	t.losses++
	t.lostTime += took
	if t.losses < lossesBeforeClaim || t.lostTime < timeBeforeClaim {
		return
	}

	t.own = rowValue(nil, (shortestTurn + 3*took).Milliseconds(), int64(start))
	tx, err := kv.BeginWith(ctx, client.TxOptions{WriteOnly: true})
	if err == nil && tx.Put(rowKey(etcdrow.Turn), t.own) == nil {
		_ = tx.Commit(ctx) // otherwise the next loss claims again
	}
}
