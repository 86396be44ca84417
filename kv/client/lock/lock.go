package lock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
)

// Lock is an acquired lock. It is safe for concurrent use. Once lost or released, it stays so.
type Lock struct {
	claim claim
	token client.Timestamp

	ctx      context.Context
	cancel   context.CancelCauseFunc
	renewing sync.WaitGroup
	release  func() error
	turns    turns

	mu       sync.Mutex
	deadline time.Time
	failure  error // of the last renewal
}

// hold begins to renew a claim, whose last put was sent at the given time.
func hold(ctx, serving context.Context, k claim, token client.Timestamp, sent time.Time) *Lock {
	l := &Lock{claim: k, token: token, turns: newTurns(), deadline: sent.Add(k.ttl)}
	l.ctx, l.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	l.release = sync.OnceValue(l.stopAndRemove)
	l.renewing.Go(func() {
		stop := context.AfterFunc(serving, func() { l.end(errSiteStopped) })
		defer stop()
		l.keepRenewed(sent)
	})
	return l
}

// Context returns a context that ends when the lock is released or lost. After a loss,
// [context.Cause] matches [ErrLost].
//
// If renewals fail, it ends a quarter of the TTL before [Lock.Deadline]. If somebody deletes or
// overwrites the key, it ends at the next renewal or guarded write. It also ends as soon as the client
// learns that the site has stopped serving.
func (l *Lock) Context() context.Context { return l.ctx }

// Token returns the fencing token, which is greater than that of every earlier holder. Another
// system can exclude former holders by rejecting tokens below the greatest that it has seen.
func (l *Lock) Token() uint64 { return uint64(l.token) }

// Value returns the unique value of the lock's key. Another process can guard a transaction with
// the condition that the key has this value.
func (l *Lock) Value() string { return l.claim.value }

// Deadline returns the local time by which the holder's work must have stopped, because the lock
// may then expire. Each renewal postpones it. It has passed once the key is known to be gone.
func (l *Lock) Deadline() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.deadline
}

// Release ends the lock's context, and then frees the lock. It waits for the cluster for up to five
// seconds. The error matches [ErrLost] if the lock was lost before. After any other error, the lock
// may stay until it expires. Further calls return the same result.
func (l *Lock) Release() error { return l.release() }

func (l *Lock) stopAndRemove() error {
	l.end(context.Canceled)
	l.renewing.Wait()

	err := l.claim.remove(l.ctx) // a holder that has given up may still have the key
	if cause := context.Cause(l.ctx); errors.Is(cause, ErrLost) {
		return cause
	}
	return err
}

// end ends the context of a lock that may have another holder from now on.
func (l *Lock) end(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if now := time.Now(); now.Before(l.deadline) {
		l.deadline = now
	}
	l.cancel(cause)
}

// checkHeld returns an error that matches ErrLost if the context has ended.
func (l *Lock) checkHeld() error {
	cause := context.Cause(l.ctx)
	if errors.Is(cause, context.Canceled) {
		return errReleased
	}
	return cause
}

// keepRenewed renews the lock until its context ends. A separate timer gives up, so that a blocked
// request cannot delay that.
func (l *Lock) keepRenewed(sent time.Time) {
	timer := time.AfterFunc(l.claim.giveUpAfter()-time.Since(sent), l.giveUp)
	defer timer.Stop()

	for env.Real().Sleep(l.ctx, max(retryPause, l.claim.renewAfter()-time.Since(sent))) == nil {
		renewed, err := l.renew()
		switch {
		case err == nil:
			sent = renewed
			timer.Reset(l.claim.giveUpAfter() - time.Since(sent))
		case errors.Is(err, errGone):
			l.end(err)
		case errors.Is(err, client.ErrNotServing):
			l.end(errSiteStopped)
		case errors.Is(err, client.ErrClosed):
			l.giveUp()
		}
	}
}

// renew makes one attempt, and records its result.
func (l *Lock) renew() (sent time.Time, err error) {
	endTurn, err := l.turns.forRenewal(l.ctx)
	if err != nil {
		return time.Time{}, err
	}
	sent, err = l.claim.renew(l.ctx)
	endTurn()

	l.mu.Lock()
	defer l.mu.Unlock()

	l.failure = err
	if err == nil && l.ctx.Err() == nil {
		l.deadline = sent.Add(l.claim.ttl)
	}
	return sent, err
}

func (l *Lock) giveUp() {
	l.mu.Lock()
	defer l.mu.Unlock()

	cause := fmt.Errorf("%w: it was not renewed in time", ErrLost)
	if l.failure != nil {
		// Not wrapped: Update returns the cause, and a renewal's unknown outcome is not its own.
		cause = fmt.Errorf("%w: %v", cause, l.failure)
	}
	l.cancel(cause)
}
