package cli

import "github.com/spf13/cobra"

func (a *app) txn() *cobra.Command {
	f := &kvFlags{}
	c := &cobra.Command{
		Use:   "txn",
		Short: "Run a transaction, inspect versions and locks, and end locks",
		Long:  "Run a transaction, inspect versions and locks, and end locks.\n\nFor a single read or write, use flotilla kv with --txn.\n\n" + notationHelp,
		Args:  subcommand,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.clusterFlags.add(c)
	f.outputFlag.add(c)
	c.AddCommand(a.txnRun(f), a.txnKey(f), a.txnLocks(f), a.txnEnd(f))
	return c
}
