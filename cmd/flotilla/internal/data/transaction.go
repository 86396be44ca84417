package data

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/kv/client"
)

// runner returns what runs the command's transaction.
func (f *kvFlags) runner(c *client.Client) transaction.Runner {
	return transaction.Runner{Client: c, Flags: &f.Cluster, Mode: f.mode, Interruptible: f.Interruptible}
}

// commitWrite commits fn, and prints the commit timestamp if the flags ask for it.
func commitWrite(ctx context.Context, con *command.Console, c *client.Client, f *kvFlags, fn func(*transaction.Attempt) error) error {
	at, err := f.runner(c).Write(ctx, fn)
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

// commitFields returns the commit for a result in JSON, or nil if it is not wanted.
func (f *kvFlags) commitFields(at client.Timestamp) *commitJSON {
	if !f.printCommit {
		return nil
	}
	return &commitJSON{uint64(at), command.WallTime(at.Time())}
}

func printCommit(con *command.Console, f *kvFlags, at client.Timestamp) error {
	switch {
	case f.printCommit && f.JSON():
		return con.PrintJSON(f.commitFields(at))
	case f.printCommit:
		con.Printf("%d\n", at)
	}
	return nil
}

// view runs fn in a read-only transaction at the time of --at, or else at the present time.
func (f *kvFlags) view(ctx context.Context, c *client.Client, fn func(*client.Tx) error) (err error) {
	defer func() { err = adviseBlocked(err) }()
	if !f.at.Given() {
		return transaction.ViewOnce(ctx, c, fn)
	}
	now, err := c.Now(ctx)
	if err != nil {
		return err
	}
	if err := f.at.CheckClock(ctx, now, c.Now); err != nil {
		return err
	}
	at, err := f.at.Resolve(now)
	if err != nil {
		return err
	}
	return c.ViewAt(ctx, at, fn)
}

// adviseBlocked adds advice to the error of a read that gave up.
func adviseBlocked(err error) error {
	if command.GaveUp(err) {
		return command.Advise(err, transaction.BlockedAdvice)
	}
	return err
}
