package data

import (
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// Txn returns the command txn.
func Txn(con *command.Console) *cobra.Command {
	f := &kvFlags{}
	c := &cobra.Command{
		Use:   "txn",
		Short: "Run a transaction, inspect versions and locks, and end locks",
		Long:  "Run a transaction, inspect versions and locks, and end locks.\n\nFor a single read or write, use flotilla kv with --txn.\n\n" + notationHelp,
		Args:  command.Subcommand,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	c.AddCommand(txnRun(con, f), txnKey(con, f), txnLocks(con, f), txnEnd(con, f))
	return c
}
