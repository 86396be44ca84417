package keyspaces

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/etcdupgrade"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// upgradeJSON is the result of upgrade.
type upgradeJSON struct {
	Name        string   `json:"name"`
	Upgraded    bool     `json:"upgraded"`
	Changed     bool     `json:"changed"` // by this run
	OldGateways []string `json:"old_gateways,omitempty"`
}

func (p *commands) upgrade() *cobra.Command {
	var dryRun, force bool
	c := p.withYes(&cobra.Command{
		Use:   "upgrade NAME",
		Short: "Upgrade the format of an etcd keyspace",
		Long: `Upgrade an etcd keyspace while it is in use. The values of deleted keys then no longer
count toward the limit of a write. If the keyspace has the format of 0.4.0, gateways also begin to
renew its leases in memory, and stop polling it for changes. Keys, leases and watches stay.

This cannot be undone, and puts feature level 8 in force. Gateways of 0.5.0 and earlier reject an
upgraded keyspace, so upgrade all servers and gateways first. The command fails if an old gateway
has reported to the leading scheduler within 15 seconds.

In a cluster that this release has created, new keyspaces are upgraded already.

The command asks first. In a script it needs --yes. See docs/run/upgrade.md.`,
		Example: "  flotilla keyspace upgrade kube --dry-run\n  flotilla keyspace upgrade kube",
		RunE: func(c *cobra.Command, args []string) error {
			p.WaitLong(c, changeTimeout)
			result, err := p.inspectFormat(args[0])
			if err != nil {
				return err
			}

			if !result.Upgraded && !dryRun {
				if err := p.confirmUpgrade(result, force); err != nil {
					return err
				}
				if err := p.upgradeFormat(result); err != nil {
					return err
				}
			}
			if result.Upgraded && len(result.OldGateways) > 0 {
				p.con.Notef("stop the gateways of 0.5.0 and earlier now, because their open watches get no further events")
			}
			return p.con.PrintResult(&p.Format, result, func() { p.printUpgrade(result) })
		},
	})

	c.Flags().BoolVar(&dryRun, "dry-run", false, "show whether the keyspace is upgraded, and change nothing")
	c.Flags().BoolVar(&force, "force", false, "upgrade even if gateways of 0.5.0 or earlier serve the keyspace")
	return c
}

func (p *commands) inspectFormat(name string) (*upgradeJSON, error) {
	result := &upgradeJSON{Name: name}
	err := p.withEtcd(name, func(ctx context.Context, pd *scheduler.Client, c *client.Client) error {
		gateways, err := listGateways(ctx, &p.Cluster, pd)
		if err != nil {
			return err
		}

		result.OldGateways = etcdupgrade.OldGateways(gateways, name)
		format, err := etcdstore.FormatOf(ctx, c)
		result.Upgraded = format == etcdupgrade.Format
		return err
	})
	return result, err
}

func (p *commands) confirmUpgrade(r *upgradeJSON, force bool) error {
	if len(r.OldGateways) > 0 && !force {
		return command.Advise(command.NotMet("nothing was changed, because "+r.describeOldGateways()),
			"upgrade the schedulers and these gateways first, or add --force")
	}
	if p.yes {
		return nil
	}

	p.con.Notef("gateways of 0.5.0 and earlier will reject keyspace %s, and this cannot be undone", r.Name)
	return p.RequireConsent(p.con, "Upgrade the keyspace?")
}

func (p *commands) upgradeFormat(r *upgradeJSON) error {
	return p.withEtcd(r.Name, func(ctx context.Context, pd *scheduler.Client, c *client.Client) error {
		if err := command.CheckServing(ctx, pd); err != nil {
			return err
		}

		err := p.Cluster.AtLeader(ctx, pd, func(api *admin.Client) error {
			_, _, err := keyspaceadmin.New(api).PrepareUpgrade(ctx, r.Name)
			return err
		})
		if err != nil {
			return err
		}

		r.Changed, err = etcdstore.Upgrade(ctx, c)
		r.Upgraded = err == nil
		return err
	})
}

func (p *commands) printUpgrade(r *upgradeJSON) {
	switch {
	case r.Changed:
		p.con.Printf("keyspace %s is upgraded; gateways of 0.5.0 and earlier reject it from now on\n", r.Name)
	case r.Upgraded:
		p.con.Printf("keyspace %s is upgraded already\n", r.Name)
	default:
		p.con.Printf("keyspace %s is not upgraded; nothing was changed, because of --dry-run\n", r.Name)
	}

	if len(r.OldGateways) > 0 {
		p.con.Printf("%s\n", r.describeOldGateways())
	}
}

func (r *upgradeJSON) describeOldGateways() string {
	return "these gateways of the keyspace run 0.5.0 or earlier, or report to a scheduler of 0.4.0: " +
		strings.Join(r.OldGateways, ", ")
}

// UpgradeNew upgrades the keyspace of c, which is being created or loaded, as far as the release that
// has created its cluster. If that is not the newest format, it tells the user about the command.
func UpgradeNew(
	ctx context.Context, cluster *command.Cluster, pd *scheduler.Client, c *client.Client, notef func(string, ...any),
) error {
	present, err := etcdstore.FormatOf(ctx, c)
	if err != nil || present == etcdupgrade.Format {
		return err
	}
	k, err := c.Keyspace(ctx)
	if err != nil {
		return err
	}

	var format byte
	err = cluster.AtLeader(ctx, pd, func(api *admin.Client) (err error) {
		format, err = etcdupgrade.Prepare(ctx, pd, api, k.Name, byte(present))
		return err
	})
	if err == nil {
		_, err = etcdstore.UpgradeTo(ctx, c, etcdstore.Format(format))
	}
	if err != nil {
		return fmt.Errorf("upgrade keyspace %s: %w", k.Name, err)
	}

	const advice = "when you no longer need that release, run flotilla keyspace upgrade %[1]s"
	switch format {
	case etcdrow.FirstVersion:
		notef("keyspace %s has the format of 0.4.0, which writes each renewal of a lease to disk; "+advice, k.Name)
	case etcdrow.UpgradedVersion:
		notef("keyspace %s has the format of 0.5.0, in which a deletion can have only 32 MiB of values; "+advice, k.Name)
	}
	return nil
}

func listGateways(ctx context.Context, cluster *command.Cluster, pd *scheduler.Client) (list *admin.Gateways, _ error) {
	err := cluster.AtLeader(ctx, pd, func(api *admin.Client) (err error) {
		list, _, err = api.Gateways(ctx)
		return err
	})
	return list, err
}
