package keyspaces

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// rebuildTimeout leaves the time to read all rows of a large keyspace.
const rebuildTimeout = time.Hour

func (p *commands) restartHistory() *cobra.Command {
	var o etcdstore.RebuildOptions
	c := p.withYes(&cobra.Command{
		Use:   "restart-history NAME",
		Short: "Repair an etcd keyspace, and restart its history",
		Long: `Raise the revision of an etcd keyspace above all earlier ones, and compact its history. Keys
and leases stay. Watches end as compacted, so their clients read the keys again.

The command first reads all rows. It rebuilds a damaged keyspace from the keys and the journal that
are left, drops the rows that were not written through the etcd API, and reports both.

Use it after a recovery from a lost majority, after a start from a copy of the data directories, and
when gateways report a damaged row. flotilla restore does it automatically.

The command asks first. In a script it needs --yes. See
docs/run/etcd.md#repair-an-etcd-keyspace.`,
		Example: "  flotilla keyspace restart-history kube --dry-run\n  flotilla keyspace restart-history kube",
		RunE: func(c *cobra.Command, args []string) error {
			p.WaitLong(c, rebuildTimeout)
			if err := p.confirmRestart(args[0], o.DryRun); err != nil {
				return err
			}
			return p.restart(args[0], o)
		},
	})

	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "report the damage, and change nothing")
	c.Flags().BoolVar(&o.Force, "force", false, "also rebuild a keyspace that has lost its history, or whose undo cannot finish; never during a restore")
	return c
}

func (p *commands) confirmRestart(name string, dryRun bool) error {
	if p.yes || dryRun {
		return nil
	}
	if err := p.WithScheduler(command.CheckServing); err != nil {
		return err
	}

	k, _, err := call(p, named(name, (*keyspaceadmin.Client).Show))
	if err != nil {
		return err
	}
	if !k.Etcd() {
		return command.NotForEtcd(name)
	}

	p.con.Notef("this ends all watches of keyspace %s, makes its earlier revisions unreadable, "+
		"and drops any rows that were not written through etcd's API", name)
	return p.RequireConsent(p.con, "Restart the history?")
}

func (p *commands) restart(name string, o etcdstore.RebuildOptions) error {
	return p.withEtcd(name, func(ctx context.Context, pd *scheduler.Client, c *client.Client) error {
		// A dry run would take a layer that a standby is applying for damage.
		if err := command.CheckServing(ctx, pd); err != nil {
			return err
		}

		catalog, err := pd.Catalog(ctx)
		if err != nil {
			return err
		}
		if k := catalog.Named(name); k != nil {
			o.RecoveredAt = client.Timestamp(k.RecoveredAt)
		}

		revision, repairs, err := etcdstore.Rebuild(ctx, c, o)
		if entry, _ := errcode.Of(err); entry.Code == errcode.PermissionDenied {
			return command.Advise(err, "an administrator's certificate")
		} else if err != nil {
			for _, line := range repairs.Summary() {
				p.con.Notef("unfinished, so run the command again; %s", line)
			}
			return err
		}

		result := restartJSON{
			Name: name, Revision: revision, Keys: repairs.Keys, Damaged: repairs.Damaged,
			DroppedRows: printable(repairs.DroppedRows), Replayed: repairs.Replayed, Orphans: printable(repairs.Orphans),
			IndexRows: repairs.IndexRows, JournalLost: repairs.JournalLost, HistoryLost: repairs.HistoryLost,
		}
		return p.con.PrintResult(&p.Format, result, func() { p.printRestart(result, repairs.Summary(), o) })
	})
}

// restartJSON is the result of restart-history. etcdstore.Repairs describes the fields.
type restartJSON struct {
	Name        string   `json:"name"`
	Revision    int64    `json:"etcd_revision"` // 0 after --dry-run
	Keys        int      `json:"keys"`
	Damaged     bool     `json:"damaged"`
	DroppedRows []string `json:"dropped_rows,omitempty"`
	Replayed    int      `json:"keys_from_journal,omitempty"`
	Orphans     []string `json:"keys_of_lost_leases,omitempty"`
	IndexRows   int      `json:"corrected_index_rows,omitempty"`
	JournalLost bool     `json:"journal_lost,omitempty"`
	HistoryLost bool     `json:"history_lost,omitempty"`
}

func printable(keys [][]byte) (texts []string) {
	for _, key := range keys {
		texts = append(texts, command.Printable(key))
	}
	return texts
}

func (p *commands) printRestart(r restartJSON, summary []string, o etcdstore.RebuildOptions) {
	for _, line := range summary {
		p.con.Printf("%s\n", line)
	}
	p.printEach("dropped row", r.DroppedRows)
	p.printEach("key of a lost lease", r.Orphans)

	if r.Damaged || o.RecoveredAt != 0 || o.DryRun {
		p.con.Printf("keyspace %s has %s; only a backup can show whether others were lost\n",
			r.Name, command.Count(r.Keys, "key"))
	}
	if o.DryRun {
		p.con.Printf("nothing was changed, because of --dry-run\n")
		return
	}
	p.con.Printf("the history of keyspace %s starts again at revision %d\n", r.Name, r.Revision)
}

func (p *commands) printEach(what string, keys []string) {
	for _, key := range keys {
		p.con.Printf("  %s: %s\n", what, key)
	}
}
