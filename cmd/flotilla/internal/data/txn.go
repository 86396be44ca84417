package data

import (
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// Txn returns the command txn.
func Txn(con *command.Console) *cobra.Command {
	f := &kvFlags{halves: halfWarning{con: con}}
	c := &cobra.Command{
		Use:   "txn",
		Short: "Run transactions, and inspect and resolve locks",
		Long: `Run transactions, inspect the versions of a key, and list and resolve locks.

For a single read or write, use flotilla kv. See docs/build/command-line.md for transactions, and
docs/repair/locks.md#find-old-locks for locks.

` + notationHelp,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	f.AddKeyspace(c)
	c.AddCommand(txnRun(con, f), txnKey(con, f), txnLocks(con, f), txnEnd(con, f))
	return c
}
