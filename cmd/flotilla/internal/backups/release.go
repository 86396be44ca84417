package backups

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// noteHold tells the user about the hold that outlasts the command.
func noteHold(con *command.Console, a backup.Added) {
	con.Notef("a hold keeps old versions on the stores until the next layer, at most until %s; if none will follow, run flotilla backup release --id %s",
		command.WallTime(a.HoldExpires), a.Backup.ID)
}

func release(con *command.Console) *cobra.Command {
	var f command.Flags
	var o backup.ReleaseOptions
	var yes bool
	c := &cobra.Command{
		Use:   "release [URL]",
		Short: "End the holds of incremental and continuous backups",
		Long: `Release the holds of this cluster's chains at URL, so that garbage collection can delete the old
versions. The chains stay restorable. Stop their jobs first, because each run takes a hold again.

With --id, the command needs no URL. flotilla status names the id of a chain that has stalled, and
flotilla gc show has it in the name of the hold.`,
		Args: cobra.MaximumNArgs(1),
	}
	f.Add(c)
	f.RemoveTimeLimit(c)
	c.Flags().StringVar(&o.ID, "id", "", "release only the hold of this chain")
	c.RunE = func(_ *cobra.Command, args []string) error {
		var url string
		if len(args) > 0 {
			url = args[0]
		} else if o.ID == "" {
			return command.Usage(errors.New("give the URL of the backups, or --id"))
		}

		const warning = "a chain whose hold is released can get no further layer once garbage collection has passed it"
		if err := f.WarnAndConfirm(con, yes, warning, "Release the holds?"); err != nil {
			return err
		}

		var ids []string
		if err := f.WithTarget(func(ctx context.Context, t command.Target) (err error) {
			ids, err = backup.Release(ctx, clusterAt(t), url, o)
			return err
		}); err != nil {
			return err
		}
		return con.PrintResult(&f.Format, map[string][]string{"released": append([]string{}, ids...)}, func() {
			for _, id := range ids {
				con.Printf("released the hold of backup %s\n", id)
			}
			if len(ids) == 0 {
				con.Printf("there is no hold to release in this cluster\n")
			}
		})
	}
	return command.AddYes(c, &yes)
}
