package backups

import (
	"context"
	"fmt"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// entryJSON is an element of the output of list and prune.
type entryJSON struct {
	infoJSON
	State backup.State `json:"state"`
	Error string       `json:"error,omitempty"`

	Layers     int             `json:"layers,omitempty"`
	LayerBytes uint64          `json:"layer_bytes,omitempty"`
	Changes    *uint64         `json:"changes,omitempty"`
	Restorable []backup.Period `json:"restorable,omitempty"`
}

func entriesJSON(entries []backup.Entry) []entryJSON {
	all := make([]entryJSON, len(entries))
	for i, e := range entries {
		all[i] = entryJSON{infoJSON: jsonOf(e.Info), State: e.State, Layers: e.Layers, LayerBytes: e.LayerBytes, Restorable: e.Restorable}
		all[i].Changes = e.Changes
		if e.Err != nil {
			all[i].Error = e.Err.Error()
		}
	}
	return all
}

func list(con *command.Console) *cobra.Command {
	var f command.Format
	c := &cobra.Command{
		Use:   "list URL",
		Short: "List the backups at a URL",
		Long: `List the backups at URL, the oldest first. A backup is complete if its manifest is intact, and all
its files have their sizes. Only flotilla backup verify reads those files.

For each chain, a second table shows the times that flotilla restore --at can restore. KEYS are
those of its full backup, and CHANGES counts the puts and deletions in its layers.`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return command.Interruptible(func(ctx context.Context) error {
				entries, err := backup.List(ctx, args[0])
				if err != nil {
					return err
				}
				return con.PrintResult(&f, entriesJSON(entries), func() { printEntries(con, entries) })
			})
		},
	}
	f.Add(c)
	return c
}

func printEntries(con *command.Console, entries []backup.Entry) {
	if len(entries) == 0 {
		con.Notef("there are no backups")
		return
	}
	head := []any{"id", "state", "cluster", "kind", "prefix", "keys", "stored", "encrypted"}
	if slices.ContainsFunc(entries, func(e backup.Entry) bool { return keyspaceCell(e.Info) != "" }) {
		head = append(head, "keyspace")
	}
	t := command.NewTable(con.Out, head...)
	for _, e := range entries {
		row := table.Row{e.ID, e.State, "", "", "", "", size(e.StoredBytes), ""}
		if e.Kind != "" {
			encrypted := map[bool]string{true: "yes", false: "no"}[e.Encrypted]
			row = table.Row{e.ID, e.State, e.ClusterID, e.Kind, command.Abridged(command.Printable(e.Prefix)), e.Keys, size(e.StoredBytes + e.LayerBytes), encrypted}
		}
		t.AppendRow(append(row, keyspaceCell(e.Info))[:len(head)])
	}
	t.Render()
	printChains(con, entries)
	for _, e := range entries {
		if e.Err != nil {
			con.Notef("%v", e.Err)
		}
		if len(e.OmittedKeyspaces) > 0 {
			con.Notef("backup %s lacks what was created or deleted while it ran: %s", e.ID, keyspaces(e.OmittedKeyspaces...))
		}
	}
}

// printChains prints a row for each period that a chain can restore.
func printChains(con *command.Console, entries []backup.Entry) {
	t := command.NewTable(con.Out, "chain", "layers", "restorable from", "to", "changes")
	for _, e := range entries {
		if !e.Chain {
			continue
		}
		first, changes := table.Row{e.ID, e.Layers}, "-"
		if e.Changes != nil {
			changes = fmt.Sprint(*e.Changes)
		}
		for _, p := range e.Restorable {
			t.AppendRow(append(first, command.WallTime(p.From), command.WallTime(p.To), changes))
			first, changes = table.Row{"", ""}, ""
		}
	}
	if t.Length() > 0 {
		con.Printf("\n")
		t.Render()
	}
}

func keyspaceCell(i backup.Info) string {
	if len(i.Keyspaces) > 0 {
		return fmt.Sprintf("all (%d)", len(i.Keyspaces))
	}
	return command.Printable([]byte(i.Keyspace))
}
