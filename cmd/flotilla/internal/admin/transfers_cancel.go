package admin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func transfersCancel(con *command.Console, f *command.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "cancel REGION",
		Short: "Cancel the transfer of a region",
		Long: `End the copying of a region, remove the unfinished replica, and say what happens next.

A repair or a plan that still needs the replica begins again.`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			region, err := command.ParseIDs(args)
			if err != nil {
				return err
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				done, raw, err := api.CancelTransfer(ctx, region[0])
				if err != nil {
					return asUsage(err)
				}
				err = con.PrintResult(&f.Format, raw, func() {
					for _, store := range done.Stores {
						con.Printf("canceled the transfer of region %d to store %d\n", done.RegionID, store)
					}
					con.Printf("%s\n", done.Then)
				})
				if o := done.Removal; err == nil && o != nil && o.Status != "SUCCESS" {
					return command.Advise(command.NotMet("the unfinished replica is not removed yet"), fmt.Sprint("flotilla operator show ", done.RegionID))
				}
				return err
			})
		},
	}
}
