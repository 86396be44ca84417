package data

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// A transaction holds its writes in memory until it commits, so the commands limit them.
const (
	maxTxnKeys  = 100_000
	maxTxnBytes = 64 << 20
)

func txnLimits(what string) string {
	return fmt.Sprintf("%d %s and %d MiB", maxTxnKeys, what, maxTxnBytes>>20)
}

// transaction is one attempt of a command's transaction.
type transaction struct {
	tx      *client.Tx
	primary []byte // the smallest key that was written
}

func (t *transaction) put(key, value []byte) error {
	t.note(key)
	return t.tx.Put(key, value)
}

func (t *transaction) remove(keys ...[]byte) error {
	for _, key := range keys {
		t.note(key)
		if err := t.tx.Delete(key); err != nil {
			return err
		}
	}
	return nil
}

func (t *transaction) note(key []byte) {
	if t.primary == nil || bytes.Compare(key, t.primary) < 0 {
		t.primary = key
	}
}

// transact runs fn in a transaction, again after each conflict, and returns the commit timestamp.
// If fn writes nothing, transact returns the timestamp of its reads. An unknown outcome gets
// another time-out to be settled, because ctx has usually ended by then.
func transact(ctx context.Context, c *client.Client, f *kvFlags, fn func(*transaction) error) (client.Timestamp, error) {
	var t transaction
	err := c.UpdateWith(ctx, f.mode, func(tx *client.Tx) error {
		t = transaction{tx: tx}
		return fn(&t)
	})
	var unknown *client.OutcomeUnknown
	switch {
	case err == nil:
		return max(t.tx.CommitTS(), t.tx.StartTS()), nil
	case errors.As(err, &unknown):
		return t.settle(ctx, c, f, unknown)
	case command.GaveUp(err), errors.Is(err, client.ErrLockWait):
		return 0, nothingWritten(err)
	}
	return 0, err
}

// blockedAdvice is for a transaction that gave up, because a lock may be the cause.
const blockedAdvice = "a longer --timeout, flotilla txn locks, or flotilla status"

func nothingWritten(gaveUp error) error {
	return command.Advise(fmt.Errorf("nothing was written: %w", gaveUp), blockedAdvice)
}

func (t *transaction) settle(ctx context.Context, c *client.Client, f *kvFlags, unknown *client.OutcomeUnknown) (client.Timestamp, error) {
	if !errors.As(context.Cause(ctx), new(*command.Signaled)) {
		ctx, stop := command.UntilSignal(context.Background(), nil)
		defer stop()
		ctx, cancel := context.WithTimeout(ctx, f.Timeout)
		defer cancel()
		switch at, err := c.Settle(ctx, unknown); {
		case err == nil && at == 0:
			return 0, nothingWritten(&client.Canceled{Op: "the commit was rolled back", Cause: unknown.Cause})
		case err == nil:
			return at, nil
		}
	}
	return 0, command.Advise(unknown,
		fmt.Sprintf("flotilla txn key%s %s: the transaction has committed if a put or a delete has the start %d, and is undecided while it holds the lock", f.KeyspaceArgument(), cmp.Or(command.ShellWord(t.primary), "text:"), t.tx.StartTS()))

}

// commitWrite commits fn, and prints the commit timestamp if the flags ask for it.
func commitWrite(ctx context.Context, con *command.Console, c *client.Client, f *kvFlags, fn func(*transaction) error) error {
	at, err := transact(ctx, c, f, fn)
	if err != nil {
		return err
	}
	return printCommit(con, f, at)
}

func (f *kvFlags) addPrintCommit(c *cobra.Command) {
	c.Flags().BoolVar(&f.printCommit, "print-commit", false, "print the commit timestamp, for later use with --at")
}

// commitJSON is a commit timestamp. Timestamps are strings in JSON, because jq rounds large numbers.
type commitJSON struct {
	Commit uint64 `json:"commit_ts,string"`
	Time   string `json:"time"`
}

func printCommit(con *command.Console, f *kvFlags, at client.Timestamp) error {
	switch {
	case f.printCommit && f.JSON():
		return con.PrintJSON(commitJSON{uint64(at), command.WallTime(at.Time())})
	case f.printCommit:
		con.Printf("%d\n", at)
	}
	return nil
}

// view runs fn in a read-only transaction at the time of --at, or else at the present time.
func (f *kvFlags) view(ctx context.Context, c *client.Client, fn func(*client.Tx) error) (err error) {
	defer func() {
		if command.GaveUp(err) {
			err = command.Advise(err, blockedAdvice)
		}
	}()
	if !f.at.Given() {
		return c.View(ctx, fn)
	}
	now, err := c.Now(ctx)
	if err != nil {
		return err
	}
	at, err := f.at.Resolve(now)
	if err != nil {
		return err
	}
	return c.ViewAt(ctx, at, fn)
}
