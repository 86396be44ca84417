package admin

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func operatorList(con *command.Console, f *clusterFlags) *cobra.Command {
	ended := false
	c := &cobra.Command{
		Use:   "list",
		Short: "List running or finished operators",
		Long: `List the running operators, or with --ended the finished ones, newest last.

The list of finished operators is cleared when the scheduler restarts or its leader changes.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				fetch := api.Operators
				if ended {
					fetch = api.EndedOperators
				}
				list, raw, err := fetch(ctx)
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() { printOperators(con.Out, list) })
			})
		},
	}
	c.Flags().BoolVar(&ended, "ended", false, "list finished operators instead of running ones")
	return c
}
