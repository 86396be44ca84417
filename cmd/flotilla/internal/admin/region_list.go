package admin

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func regionList(con *command.Console, f *clusterFlags) *cobra.Command {
	limit := 0
	c := &cobra.Command{
		Use:   "list [FROM]",
		Short: "List regions in key order",
		Long:  `List regions in key order, starting with the region that holds the key FROM.`,
		Args:  cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if limit < 1 || limit > admin.MaxRegions {
				return command.Usage(fmt.Errorf("--limit %d is not between 1 and %d", limit, admin.MaxRegions))
			}
			from, err := command.ParseRegionKey(append(args, "")[0]) // without FROM, the first region
			if err != nil {
				return err
			}
			return f.withRegions(func(ctx context.Context, api *admin.Client, keys command.RegionKeys) error {
				shown, raw, err := api.Regions(ctx, keys.Stored(from), limit)
				if err != nil {
					return err
				}
				return printRegionAnswer(con, f, keys, raw, func() {
					printRegions(con.Out, keys, shown.Regions)
					if shown.Count > len(shown.Regions) {
						fmt.Fprintf(con.Out, "(%d of %d regions)\n", len(shown.Regions), shown.Count)
					}
				})
			})
		},
	}
	c.Flags().IntVar(&limit, "limit", 100, "maximum number of regions to list")
	return c
}
