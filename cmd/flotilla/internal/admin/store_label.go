package admin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func storeLabel(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "label ID KEY=VALUE...",
		Short: "Set the labels of a store",
		Long: `Set the labels of a store. An empty value deletes a label.

When the store restarts, the labels in its own configuration override those that were set here.`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			id, err := command.ParseIDs(args[:1])
			if err != nil {
				return err
			}
			labels, err := command.ParseLabels(args[1:])
			if err != nil {
				return err
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				s, raw, err := api.LabelStore(ctx, id[0], labels, false)
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() { fmt.Fprintf(con.Out, "store %d has %s\n", id[0], command.DescribeLabels(s.Store.Labels)) })
			})
		},
	}
	f.Add(c)
	return c
}
