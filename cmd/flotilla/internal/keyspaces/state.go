package keyspaces

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (p *commands) disable() *cobra.Command {
	return p.withYes(&cobra.Command{
		Use:   "disable NAME",
		Short: "Reject the requests to a keyspace, and keep its data",
		Long: `Make the stores reject reads and writes of a keyspace. Transactions that are committing can still
end. The data is kept, and flotilla keyspace enable serves it again. Only enable undoes a drop.`,
		Example: "  flotilla keyspace disable orders",
		RunE: func(c *cobra.Command, args []string) error {
			p.WaitLong(c, changeTimeout)
			if err := p.confirmChange(args[0], "Disable the keyspace?", disableWarning); err != nil {
				return err
			}
			return p.send(named(args[0], (*keyspaceadmin.Client).Disable), p.printState)
		},
	})
}

func disableWarning(k *keyspaceadmin.Keyspace) string {
	if k.State != keyspaceadmin.Enabled {
		return ""
	}
	return fmt.Sprintf("all requests to keyspace %s will fail until you run flotilla keyspace enable %[1]s", k.Name)
}

func (p *commands) enable() *cobra.Command {
	return &cobra.Command{
		Use:     "enable NAME",
		Short:   "Serve a disabled keyspace again, or undo a drop",
		Example: "  flotilla keyspace enable orders",
		RunE: func(c *cobra.Command, args []string) error {
			p.WaitLong(c, changeTimeout)
			return p.send(named(args[0], (*keyspaceadmin.Client).Enable), p.printState)
		},
	}
}

func (p *commands) printState(k *keyspaceadmin.Keyspace) {
	p.con.Printf("keyspace %s is %s\n", k.Name, stateOf(k))
}

func (p *commands) drop() *cobra.Command {
	var req keyspaceadmin.DropRequest
	c := &cobra.Command{
		Use:   "drop NAME",
		Short: "Disable a keyspace, and delete its data after 24 hours",
		Long: `Disable a keyspace, and delete its data after 24 hours. Until then, flotilla keyspace enable undoes
the drop. The name is free again when the data is deleted. DEFAULT cannot be dropped.

Stop the application of a prefix keyspace first. After the deletion its prefix is outside all
keyspaces, so it can write there again, unless permissions forbid that.

The command asks first. In a script it needs --yes.`,
		Example: `  flotilla keyspace drop orders
  flotilla keyspace drop scratch --now --yes`,
	}
	c.Flags().BoolVar(&req.Now, "now", false, "delete the data at once, which cannot be undone")
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		p.WaitLong(c, changeTimeout)
		if !p.yes && args[0] != keyspace.DefaultName { // the scheduler refuses that one
			if req.ID, err = p.confirmDrop(args[0], req.Now); err != nil {
				return err
			}
		}
		return p.send(func(api *keyspaceadmin.Client, ctx context.Context) (*keyspaceadmin.Keyspace, json.RawMessage, error) {
			return api.Drop(ctx, args[0], req)
		}, func(k *keyspaceadmin.Keyspace) { p.printDrop(k, req.Now) })
	}
	return p.withYes(c)
}

// confirmDrop returns the id of the keyspace that the user has agreed to drop. Its name may pass to
// another one while the question is open.
func (p *commands) confirmDrop(name string, now bool) (*uint32, error) {
	k, _, err := call(p, named(name, (*keyspaceadmin.Client).Show))
	if err != nil {
		return nil, err
	}
	when := "after 24 hours"
	if now {
		when = "at once, which cannot be undone"
	}
	p.con.Notef("keyspace %s (%s) has last reported %s; a drop disables it now, and deletes its data %s", k.Name, keysOf(k), contentsOf(k), when)
	return &k.ID, p.RequireConsent(p.con, "Drop the keyspace?")
}

func (p *commands) printDrop(k *keyspaceadmin.Keyspace, now bool) {
	switch {
	case k.State == keyspaceadmin.Tombstone:
		p.con.Printf("the creation of keyspace %s is canceled, and no data is deleted\n", k.Name)
		return
	case now || k.State == keyspaceadmin.Archived:
		p.con.Printf("keyspace %s is dropped; flotilla keyspace list shows it until its data is deleted\n", k.Name)
	default:
		p.printState(k)
		p.con.Printf("Until then, flotilla keyspace enable undoes the drop.\n")
	}
	if len(k.Prefix) > 0 {
		p.con.Printf("Stop its application: after the deletion, V1 clients can write keys with the %s again.\n", keysOf(k))
	}
}
