package keyspaces

import (
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (p *commands) acceptLoss() *cobra.Command {
	return p.withYes(&cobra.Command{
		Use:   "accept-loss",
		Short: "Serve again after the keyspaces and permissions are lost",
		Long: `Serve again after the scheduler and all running stores have lost their copies of the keyspaces and
permissions. In any other cluster, the command fails and changes nothing.

It turns permissions off, admits revoked certificates, and forgets all keyspaces. No data
is deleted.

The command asks first. In a script it needs --yes. See
docs/repair/lost-scheduler.md#check-the-keyspaces-and-permissions.`,
		Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			if !p.yes {
				p.con.Notef("this turns rights off, admits revoked certificates, and forgets all keyspaces, even if a store returns with a copy later")
				if err := p.RequireConsent(p.con, "Accept the loss?"); err != nil {
					return err
				}
			}
			p.WaitLong(c, changeTimeout)
			return p.sendForList((*keyspaceadmin.Client).AcceptLoss, func([]keyspaceadmin.Keyspace) {
				p.con.Printf("the cluster has no keyspaces, and rights are off\n")
			})
		},
	})
}
