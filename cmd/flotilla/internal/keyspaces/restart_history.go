package keyspaces

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/etcdstore"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (p *commands) restartHistory() *cobra.Command {
	return p.withYes(&cobra.Command{
		Use:   "restart-history NAME",
		Short: "Make etcd's clients of a keyspace read all keys again",
		Long: `Raise the revision of a keyspace of etcd's API above all earlier ones, and compact its history. Keys
and leases stay. Watches end as compacted, so their clients read the keys again.

Use it when the keyspace has gone back in time, for example with a copy of the data directories.
flotilla restore does it by itself.

The command asks first. In a script it needs --yes. See docs/build/etcd.md.`,
		Example: "  flotilla keyspace restart-history kube",
		RunE: func(c *cobra.Command, args []string) error {
			p.WaitLong(c, changeTimeout)
			if err := p.confirmRestart(args[0]); err != nil {
				return err
			}
			return command.Interruptible(func(ctx context.Context) error { return p.restart(ctx, args[0]) })
		},
	})
}

func (p *commands) confirmRestart(name string) error {
	if p.yes {
		return nil
	}

	k, _, err := call(p, named(name, (*keyspaceadmin.Client).Show))
	if err != nil {
		return err
	}
	if !k.Etcd() {
		return command.NotForEtcd(name)
	}

	p.con.Notef("this ends all watches of keyspace %s, and makes its earlier revisions unreadable", name)
	return p.requireConsent("Restart the history?")
}

func (p *commands) restart(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()

	return inEtcd(ctx, &p.Cluster, name, func(c *client.Client) error {
		revision, err := etcdstore.Restart(ctx, c)
		if err != nil {
			return err
		}

		result := struct {
			Name     string `json:"name"`
			Revision int64  `json:"etcd_revision"`
		}{name, revision}
		return p.con.PrintResult(&p.Format, result, func() {
			p.con.Printf("the history of keyspace %s starts again at revision %d\n", name, revision)
		})
	})
}
