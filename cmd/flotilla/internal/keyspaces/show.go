package keyspaces

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (p *commands) list() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the keyspaces with their size and load",
		Long: `List the keyspaces with their size and load. A size is an estimate for one replica, and includes old
versions. Both follow the regions' reports, so they are some seconds old.`,
		Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			if err := p.sendForList((*keyspaceadmin.Client).List, p.printList); err != nil {
				return err
			}
			return p.WithAPI(func(ctx context.Context, api *admin.Client) error {
				command.NoteRole(ctx, p.con, api)
				return nil
			})
		},
	}
}

func (p *commands) printList(all []keyspaceadmin.Keyspace) {
	if len(all) == 0 {
		p.con.Printf("The cluster has no keyspaces. flotilla keyspace create makes one.\n")
		return
	}
	t := command.NewTable(p.con.Out, "id", "name", "keys", "state", "size", "reads/s", "writes/s", "quota")
	for i := range all {
		k := &all[i]
		t.AppendRow(table.Row{
			k.ID, k.Name, command.Abridged(keysOf(k)), stateOf(k), size(k.Usage.Bytes),
			int64(math.Round(k.Usage.Reads)), int64(math.Round(k.Usage.Writes)), quotaOf(k),
		})
	}
	t.Render()
}

func (p *commands) show() *cobra.Command {
	return &cobra.Command{
		Use:     "show NAME",
		Short:   "Show the state, size, load and quota of a keyspace",
		Example: "  flotilla keyspace show orders",
		RunE: func(_ *cobra.Command, args []string) error {
			return p.send(named(args[0], (*keyspaceadmin.Client).Show), p.printDetails)
		},
	}
}

func (p *commands) printDetails(k *keyspaceadmin.Keyspace) {
	line := func(name, text string) { p.con.Printf("%-9s %s\n", name+":", text) }
	line("keyspace", fmt.Sprintf("%s (id %d)", k.Name, k.ID))
	line("keys", keysOf(k))
	line("state", stateOf(k))
	if k.WaitsFor != "" {
		line("waiting", k.WaitsFor)
	}
	line("created", command.WallTime(k.CreatedAt))
	line("size", contentsOf(k))
	line("reads", fmt.Sprintf("%.0f requests/s, %s/s", k.Usage.Reads, size(uint64(k.Usage.BytesRead))))
	line("writes", fmt.Sprintf("%.0f requests/s, %s/s", k.Usage.Writes, size(uint64(k.Usage.BytesWritten))))
	line("quota", quotaOf(k))
	if k.History != (keyspaceadmin.History{}) {
		line("history", historyOf(k))
	}
	for _, name := range slices.Sorted(maps.Keys(k.Config)) {
		line("config", command.AsTyped(name)+"="+command.AsTyped(k.Config[name]))
	}
}

func keysOf(k *keyspaceadmin.Keyspace) string {
	switch {
	case k.Etcd():
		return "etcd's API"
	case k.Kind != "":
		return "API V2, " + k.Kind
	case len(k.Prefix) == 0:
		return "API V2"
	}
	return "prefix " + showPrefix(k.Prefix)
}

func stateOf(k *keyspaceadmin.Keyspace) string {
	switch {
	case k.State == keyspaceadmin.Archived:
		return "archived, being deleted"
	case k.State == keyspaceadmin.Disabled && !k.DropAt.IsZero():
		return "disabled, to be deleted at " + command.WallTime(k.DropAt)
	case k.State == keyspaceadmin.Enabled && k.OutOfService:
		return "enabled, out of service"
	case k.State == keyspaceadmin.Enabled && k.Full:
		return "enabled, full"
	}
	return strings.ToLower(k.State)
}

func contentsOf(k *keyspaceadmin.Keyspace) string {
	return fmt.Sprintf("about %s in %s", size(k.Usage.Bytes), command.Count(k.Usage.Regions, "region"))
}

func size(bytes uint64) string { return quantity.Size(min(bytes, math.MaxInt64)).Rounded() }
