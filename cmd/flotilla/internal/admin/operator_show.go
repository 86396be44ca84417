package admin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func operatorShow(con *command.Console, f *clusterFlags) *cobra.Command {
	c := operatorVerb(con, f, "show REGION", "Show the newest operator of a region, with its steps", false)
	c.Long = c.Short + ".\n\nThe exit code is 4 if the operator ended without success."
	return c
}

// operatorVerb returns a command that shows or cancels a region's operator.
func operatorVerb(con *command.Console, f *clusterFlags, use, short string, cancel bool) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			id, err := parseIDs(args)
			if err != nil {
				return err
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				call := api.Operator
				if cancel {
					call = api.CancelOperator
				}
				o, raw, err := call(ctx, id[0])
				if err != nil {
					return err
				}
				if err := con.PrintResult(&f.Format, raw, func() { printOperator(con.Out, o) }); err != nil {
					return err
				}
				if !cancel && operatorFailure(o) != nil {
					return command.NotMet(fmt.Sprintf("region %d: its operator has ended without success", id[0]))
				}
				return nil
			})
		},
	}
}
