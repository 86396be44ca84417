package keyspaces

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (p *commands) deletions() *cobra.Command {
	c := &cobra.Command{
		Use:   "deletions NAME",
		Short: "Show or set whether the etcd API divides large deletions",
		Long: `Show or set what happens to an etcd deletion that has too many keys for one revision.

By default it fails. With --divide it takes several revisions, so clients can see a part of the
range deleted, and an interruption leaves the rest. A transaction, and a deletion that asks for the
previous values, are never divided. See docs/run/etcd.md#delete-a-large-prefix.`,
		Example: `  flotilla keyspace deletions files --divide
  flotilla keyspace deletions files --divide=false`,
	}
	divide := c.Flags().Bool("divide", false, "let a deletion that is too large for one revision take several")

	c.RunE = func(_ *cobra.Command, args []string) error {
		if !c.Flags().Changed("divide") {
			return p.send(named(args[0], (*keyspaceadmin.Client).Show), p.printDeletions)
		}

		p.WaitLong(c, changeTimeout)
		return p.send(func(api *keyspaceadmin.Client, ctx context.Context) (*keyspaceadmin.Keyspace, json.RawMessage, error) {
			return api.SetDeletions(ctx, args[0], keyspaceadmin.DeletionsRequest{Divide: divide})
		}, p.printDeletions)
	}
	return c
}

func (p *commands) printDeletions(k *keyspaceadmin.Keyspace) {
	switch {
	case !k.Etcd():
		p.con.Printf("keyspace %s is not for etcd's API, and has no revisions\n", k.Name)
	case k.DivideDeletions:
		p.con.Printf("keyspace %s divides a deletion that is too large for one revision\n", k.Name)
	default:
		p.con.Printf("keyspace %s rejects a deletion that is too large for one revision\n", k.Name)
	}
}
