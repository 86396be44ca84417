package keyspaces

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (p *commands) history() *cobra.Command {
	c := &cobra.Command{
		Use:   "history NAME",
		Short: "Show or set how long a keyspace keeps old versions",
		Long: `Show or set how long a keyspace keeps old versions. A setting that you do not name stays as it is.

The history can only be shorter than the cluster's gc.life-time. Older versions are deleted soon and
permanently, unless a barrier, a backup or a live transaction needs them.
See docs/run/disk-space.md#shorten-the-history-of-a-keyspace.`,
		Example: `  flotilla keyspace history orders --life-time 15m
  flotilla keyspace history kubernetes --follow-compaction
  flotilla keyspace history kubernetes --life-time 0 --follow-compaction=false`,
	}
	life := c.Flags().String("life-time", "", "how long a replaced version stays readable: a `duration`, or 0 for the cluster's")
	follow := c.Flags().Bool("follow-compaction", false, "let etcd's Compact call free the space of old revisions")

	c.RunE = func(_ *cobra.Command, args []string) error {
		var req keyspaceadmin.HistoryRequest
		if c.Flags().Changed("life-time") {
			req.LifeTime = life
		}
		if c.Flags().Changed("follow-compaction") {
			req.FollowCompaction = follow
		}
		if req == (keyspaceadmin.HistoryRequest{}) {
			return p.send(named(args[0], (*keyspaceadmin.Client).Show), p.printHistory)
		}

		p.WaitLong(c, changeTimeout)
		warning := func(k *keyspaceadmin.Keyspace) string { return historyWarning(k, *life, *follow) }
		if err := p.confirmChange(args[0], "Delete the older versions?", warning); err != nil {
			return err
		}
		return p.send(func(api *keyspaceadmin.Client, ctx context.Context) (*keyspaceadmin.Keyspace, json.RawMessage, error) {
			return api.SetHistory(ctx, args[0], req)
		}, p.printHistory)
	}
	return p.withYes(c)
}

// historyWarning says which versions a change deletes. It returns "" for a longer life, and for one
// that the scheduler will reject.
func historyWarning(k *keyspaceadmin.Keyspace, life string, followCompaction bool) string {
	from, _ := quantity.ParseDuration(k.History.LifeTime) // 0 stands for the cluster's, which is the longest
	to, _ := quantity.ParseDuration(life)

	switch {
	case to > 0 && (from == 0 || to < from):
		return fmt.Sprintf("keyspace %s will lose its versions after %v, and flotilla undo then needs a backup", k.Name, to)
	case followCompaction && !k.History.FollowCompaction:
		return fmt.Sprintf("keyspace %s will lose its versions when they are compacted, and flotilla undo then needs a backup", k.Name)
	}
	return ""
}

func (p *commands) printHistory(k *keyspaceadmin.Keyspace) {
	p.con.Printf("keyspace %s keeps old versions for %s\n", k.Name, historyOf(k))
}

func historyOf(k *keyspaceadmin.Keyspace) string {
	text := cmp.Or(k.History.LifeTime, "the cluster's gc.life-time")
	if k.History.FollowCompaction {
		text += ", or until they are compacted"
	}
	return text
}
