package transaction

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// A transaction holds its writes in memory until it commits, so the commands limit them.
const (
	MaxKeys  = 100_000
	MaxBytes = 64 << 20
)

// Limits describes the limits. what names the things that MaxKeys counts.
func Limits(what string) string {
	return fmt.Sprintf("%d %s and %d MiB", MaxKeys, what, MaxBytes>>20)
}

// Attempt is one attempt of a command's transaction.
type Attempt struct {
	Tx      *client.Tx // for reads
	primary []byte     // the smallest key that was written

	keys, bytes int // the number and the size of the keys that were written
}

// Put sets the value of a key. A ttl of 0 means no deadline.
func (t *Attempt) Put(key, value []byte, ttl time.Duration) error {
	t.note(key)
	return t.Tx.PutTTL(key, value, ttl)
}

// Increment adds delta to the number that a key holds, and returns the sum.
func (t *Attempt) Increment(ctx context.Context, key []byte, delta int64) (int64, error) {
	t.note(key)
	return t.Tx.Increment(ctx, key, delta)
}

// Remove removes keys.
func (t *Attempt) Remove(keys ...[]byte) error {
	for _, key := range keys {
		t.note(key)
		if err := t.Tx.Delete(key); err != nil {
			return err
		}
	}
	return nil
}

func (t *Attempt) note(key []byte) {
	t.keys++
	t.bytes += len(key)
	if t.primary == nil || bytes.Compare(key, t.primary) < 0 {
		t.primary = key
	}
}

// Runner commits transactions.
type Runner struct {
	Client *client.Client
	Flags  *command.Cluster
	Mode   client.TxOptions
	// Interruptible calls a function with a context that only the user ends. An unknown outcome gets
	// another timeout to be settled, because the context of the commit has usually ended by then.
	Interruptible func(func(context.Context) error) error
}

// Run runs fn in a transaction, again after each conflict, and returns the commit timestamp.
// If fn writes nothing, Run returns the timestamp of its reads.
func (r Runner) Run(ctx context.Context, fn func(*Attempt) error) (client.Timestamp, error) {
	var t Attempt
	err := r.Client.UpdateWith(ctx, r.Mode, func(tx *client.Tx) error {
		t = Attempt{Tx: tx}
		return fn(&t)
	})
	return r.outcome(ctx, &t, err)
}

// optimisticWrites is the number of conflicts after which Write waits for its turn.
const optimisticWrites = 3

var errContended = errors.New("the keys are contended")

// Write is like Run for a function that only puts and removes keys. After a few conflicts it queues
// for their locks. Otherwise nobody could reset a counter that is incremented all the time.
func (r Runner) Write(ctx context.Context, fn func(*Attempt) error) (client.Timestamp, error) {
	// The function writes every key that it reads, and the inserts into a range that it removes are
	// ordered after it. A validation of that range could only starve the function.
	r.Mode.SnapshotIsolation = true

	attempts := 0
	at, err := r.Run(ctx, func(t *Attempt) error {
		attempts++
		if attempts > optimisticWrites {
			return errContended
		}
		return fn(t)
	})
	if !errors.Is(err, errContended) {
		return at, err
	}

	queueing := r
	queueing.Mode.Pessimistic = true
	return queueing.Run(ctx, fn)
}

// Commit is like Run for a transaction that the caller has begun. A conflict is an error.
func (r Runner) Commit(ctx context.Context, t *Attempt) (client.Timestamp, error) {
	return r.outcome(ctx, t, t.Tx.Commit(ctx))
}

func (r Runner) outcome(ctx context.Context, t *Attempt, err error) (client.Timestamp, error) {
	var unknown *client.OutcomeUnknown
	switch {
	case err == nil:
		return max(t.Tx.CommitTS(), t.Tx.StartTS()), nil
	case errors.As(err, &unknown):
		return r.settle(ctx, t, unknown)
	case command.GaveUp(err), errors.Is(err, client.ErrLockWait):
		return 0, NothingWritten(err)
	}
	return 0, err
}

// BlockedAdvice is for a transaction that gave up, because a lock may be the cause.
const BlockedAdvice = "a longer --timeout, flotilla txn locks, or flotilla status"

// NothingWritten explains the error of a transaction that gave up.
func NothingWritten(gaveUp error) error {
	return command.Advise(fmt.Errorf("nothing was written: %w", gaveUp), BlockedAdvice)
}

func (r Runner) settle(ctx context.Context, t *Attempt, unknown *client.OutcomeUnknown) (at client.Timestamp, err error) {
	if !errors.As(context.Cause(ctx), new(*command.Signaled)) {
		err = r.Interruptible(func(ctx context.Context) (err error) {
			ctx, cancel := context.WithTimeout(ctx, r.Flags.Timeout)
			defer cancel()
			at, err = r.Client.Settle(ctx, unknown)
			return err
		})
		switch {
		case err == nil && at == 0:
			return 0, NothingWritten(&client.Canceled{Op: "the commit was rolled back", Cause: unknown.Cause})
		case err == nil:
			return at, nil
		}
	}
	return 0, command.Advise(unknown,
		fmt.Sprintf("flotilla txn key%s %s: the transaction has committed if a put or a delete has the start %d, and is undecided while it holds the lock", r.Flags.KeyspaceArgument(), cmp.Or(command.ShellWord(t.primary), "text:"), t.Tx.StartTS()))
}

// ViewOnce is like c.View for a function that prints, and so must not run again at another site.
func ViewOnce(ctx context.Context, c *client.Client, fn func(*client.Tx) error) (result error) {
	if err := c.View(ctx, func(tx *client.Tx) error {
		result = fn(tx)
		return nil
	}); err != nil {
		return err
	}
	return result
}
