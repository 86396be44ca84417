package backups

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

func prune(con *command.Console) *cobra.Command {
	var f command.Format
	var o backup.PruneOptions
	c := &cobra.Command{
		Use:   "prune URL --keep N",
		Short: "Remove old backups",
		Long: `Remove all but the newest N complete backups of each cluster, keyspace and prefix at URL, and the
incomplete backups that have had no new file for a day. Other files stay, and so does a backup whose
manifest is unreadable.

The command first verifies the backups that take the place of older ones. A damaged one does not
count. If it finds one, or cannot delete a backup, it does the rest of its work and then fails.

A chain counts as one backup, and is removed with all its layers or not at all.`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if !c.Flags().Changed("keep") {
				return command.Usage(errors.New("give --keep, the number of backups that remain"))
			}
			return command.Interruptible(func(ctx context.Context) error {
				removed, err := backup.Prune(ctx, args[0], o)
				if err != nil && len(removed) == 0 {
					return err
				}
				return cmp.Or(err, con.PrintResult(&f, entriesJSON(removed), func() { printRemoved(con, removed, o.DryRun) }))
			})
		},
	}
	f.Add(c)
	c.Flags().IntVar(&o.Keep, "keep", 0, "number of complete backups that remain of each cluster, keyspace and prefix")
	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "show what would be removed, and remove nothing")
	c.Flags().BoolVar(&o.SkipVerify, "skip-verify", false, "count complete backups without reading their files")
	return c
}

func printRemoved(con *command.Console, removed []backup.Entry, dryRun bool) {
	verb := "removed"
	if dryRun {
		verb = "would remove"
	}
	for _, e := range removed {
		con.Printf("%s %s (%s, %s)\n", verb, withLayers(e.ID, e.Layers), e.State, size(e.StoredBytes+e.LayerBytes))
	}
	if len(removed) == 0 {
		con.Printf("no backup is old enough to be removed\n")
	}
}
