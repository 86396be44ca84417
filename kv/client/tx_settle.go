package client

import (
	"context"
	"errors"
	"fmt"
)

// undecided is the cause of a commit's unknown outcome. It names the transaction for Settle.
type undecided struct {
	cause   error
	start   uint64
	primary []byte
}

func (e *undecided) Error() string { return fmt.Sprintf("transaction %d: %v", e.start, e.cause) }

// Is reports whether the context's error is target. The other causes stay hidden, because they
// promise that a request had no effect.
func (e *undecided) Is(target error) bool {
	return (target == context.Canceled || target == context.DeadlineExceeded) && errors.Is(e.cause, target)
}

// Settle turns the [*OutcomeUnknown] of a transaction into a definite answer. It returns the
// commit timestamp if the transaction has committed. Otherwise it rolls the transaction back
// permanently and returns 0, and the caller may run the transaction again.
//
// If the cluster gives no answer, the error is again an *OutcomeUnknown, and Settle may be
// called again, also on another client of the cluster. The outcome of a raw write cannot be settled.
func (c *Client) Settle(ctx context.Context, unknown error) (commit Timestamp, err error) {
	var tx *undecided
	if !errors.As(unknown, &tx) {
		return 0, &Refused{Op: "settle", Reason: "the error is not the unknown outcome of a transaction"}
	}
	version, err := c.settle(ctx, tx.start, tx.primary)
	if err != nil {
		return 0, &OutcomeUnknown{Op: "settle", Cause: &undecided{cause: err, start: tx.start, primary: tx.primary}}
	}
	return Timestamp(version), nil
}

// settle decides a transaction that its own client has given up, without waiting for its locks
// to expire. It returns the commit timestamp, or 0 for a rollback.
func (c *Client) settle(ctx context.Context, start uint64, primary []byte) (commit uint64, err error) {
	status, err := c.txStatus(ctx, checkCommand{primary: primary, start: start, now: endOfTime, expired: true})
	if err == nil && status.live {
		err = errors.New("the store has not ended the transaction")
	}
	return status.commit, err
}
