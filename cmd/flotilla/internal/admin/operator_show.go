package admin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func operatorShow(con *command.Console, f *clusterFlags) *cobra.Command {
	return operatorVerb(con, f, false, &cobra.Command{
		Use:   "show REGION",
		Short: "Show the latest operator of a region",
		Long: `Show the latest operator of a region, and its steps.

The exit code is 4 if the operator ended without success.`,
	})
}

// operatorVerb completes c as a command that shows or cancels a region's operator.
func operatorVerb(con *command.Console, f *clusterFlags, cancel bool, c *cobra.Command) *cobra.Command {
	c.Args = cobra.ExactArgs(1)
	c.RunE = func(_ *cobra.Command, args []string) error {
		id, err := command.ParseIDs(args)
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
	}
	return c
}
