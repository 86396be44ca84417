package admin

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// regionRaft returns the subcommand raft of region.
func regionRaft(con *command.Console, f *command.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "raft ID",
		Short: "Show the Raft state of a region's replicas",
		Long: `Show the role, the term and the log indexes of each replica, as its store reports them now.

A replica whose LAST INDEX is behind the leader's has not received all entries. One whose APPLIED is
behind its COMMIT has not written all committed entries to its engine. The command does not wake a
hibernating region.`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			ids, err := command.ParseIDs(args)
			if err != nil {
				return err
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				state, raw, err := api.RegionRaft(ctx, ids[0])
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() { printRaft(con, state) })
			})
		},
	}
}

func printRaft(con *command.Console, state *admin.RegionRaft) {
	t := command.NewTable(con.Out, "STORE", "PEER", "ROLE", "TERM", "LAST INDEX", "COMMIT", "APPLIED", "NOTE")
	for _, r := range state.Replicas {
		note := ""
		if r.Hibernating {
			note = "hibernating"
		}
		if r.Error != "" {
			t.AppendRow([]any{r.Store, r.Peer, "unknown", "", "", "", "", command.AsTyped(r.Error)})
		} else {
			t.AppendRow([]any{r.Store, r.Peer, command.AsTyped(r.Role), r.Term, r.LastIndex, r.Commit, r.Applied, note})
		}
	}
	t.Render()
}
