package etcdstore

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// A store claims a turn when it has lost so many rounds in a row, and they have taken so long.
	lossesBeforeClaim = 2
	timeBeforeClaim   = 30 * time.Millisecond

	// After an evaluation of slowEvaluation, one loss is enough.
	slowEvaluation = 500 * time.Millisecond

	shortestTurn = 50 * time.Millisecond
	longestClaim = 5 * time.Second // that a store respects

	// A store that needs more than renewedClaim claims only so much, and renews its claim.
	renewedClaim  = 2 * time.Second
	claimInterval = renewedClaim / 4

	// claimNotice is the time in which a busy writer finds a claim, and ends its last commits.
	claimNotice = 200 * time.Millisecond
)

// turn keeps a slow store from starving. A commit succeeds only if no other store has written during
// its round, which never happens to a distant store beside a busy one that is near the journal.
//
// A store that keeps losing therefore writes a claim, which the others see in their next round. They
// hold their writes back until its commit deletes the claim, or until the time that it names has
// passed. Safety does not depend on any of this.
//
// A long turn lasts as long as its store works on the write, so no write is too slow for it. The
// entry's transaction would conflict with the renewals, so another transaction deletes that claim.
type turn struct {
	claim []byte    // as the last round has read it
	ends  time.Time // of that claim

	own  client.Timestamp // identifies the last claim of this store
	long bool             // that claim needs renewals

	losses   int
	lostTime time.Duration
}

func (t *turn) observe(claim []byte) {
	if bytes.Equal(claim, t.claim) {
		return
	}

	var milliseconds int64
	_, _ = parseRowValue(claim, &milliseconds) // a missing or damaged claim ends at once
	t.claim, t.ends = claim, time.Now().Add(min(time.Duration(milliseconds)*time.Millisecond, longestClaim))
}

func (t *turn) isOwn() bool {
	var id int64
	_, err := parseRowValue(t.claim, new(int64), &id)
	return err == nil && client.Timestamp(id) == t.own
}

func (t *turn) belongsToAnother() bool {
	return t.claim != nil && !t.isOwn() && time.Now().Before(t.ends)
}

// end lets a transaction delete the claim, which is the store's own or has ended.
func (t *turn) end(tx *client.Tx) error {
	if t.claim == nil || t.long {
		return nil
	}
	return tx.Delete(rowKey(etcdrow.Turn))
}

// isClaiming reports whether the writer may have a claim that it has not used.
func (t *turn) isClaiming() bool { return t.losses > 0 }

// giveUp ends the writer's turn if it has nothing to commit.
func (t *turn) giveUp(ctx context.Context, kv *client.Client) {
	if t.claim != nil && t.isOwn() {
		writeClaim(ctx, kv, nil)
		t.claim = nil
	}
	t.long, t.losses, t.lostTime = false, 0, 0
}

// won follows a commit, which has deleted the claim unless the turn was long.
func (t *turn) won(ctx context.Context, kv *client.Client) {
	if t.long {
		writeClaim(ctx, kv, nil)
	}
	t.claim, t.long, t.losses, t.lostTime = nil, false, 0, 0
}

// claimAtNextLoss spares a slow write another attempt in vain.
func (t *turn) claimAtNextLoss() { t.losses = max(t.losses, lossesBeforeClaim-1) }

// lost records a conflict of the round that began at start, and claims a turn if that is due.
func (t *turn) lost(ctx context.Context, kv *client.Client, start client.Timestamp, took time.Duration) {
	t.losses++
	t.lostTime += took
	if t.losses < lossesBeforeClaim || t.lostTime < timeBeforeClaim {
		return
	}

	needed := shortestTurn + 3*took
	t.own, t.long = start, needed > renewedClaim
	writeClaim(ctx, kv, rowValue(nil, min(needed, renewedClaim).Milliseconds(), int64(start)))
	if t.long {
		time.Sleep(claimNotice)
	}
}

// keep renews the claim of a long turn until stop is called. stop waits for a renewal in progress,
// which could otherwise follow the claim's deletion.
func (t *turn) keep(ctx context.Context, kv *client.Client) (stop func()) {
	if !t.long {
		return func() {}
	}

	var renewer sync.WaitGroup
	stopped := make(chan struct{})
	renewer.Go(func() {
		for renewals := int64(1); ; renewals++ {
			select {
			case <-stopped:
				return
			case <-time.After(claimInterval):
			}

			// Other stores notice a renewal by the change of the value.
			writeClaim(ctx, kv, rowValue(nil, renewedClaim.Milliseconds()+renewals%100, int64(t.own)))
		}
	})

	return func() {
		close(stopped)
		renewer.Wait()
	}
}

// writeClaim replaces the claim, or deletes it if value is nil. An error costs only time: a claim ends
// by itself, and the next loss claims again.
func writeClaim(ctx context.Context, kv *client.Client, value []byte) {
	tx, err := kv.BeginWith(ctx, client.TxOptions{WriteOnly: true})
	if err == nil && setRow(tx, rowKey(etcdrow.Turn), value) == nil {
		_ = tx.Commit(ctx)
	}
}
