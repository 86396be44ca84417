package admin

import (
	"context"
	"encoding/hex"
	"encoding/json"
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
		RunE: func(c *cobra.Command, args []string) error {
			if limit < 0 {
				return command.Usage(fmt.Errorf("--limit %d is negative", limit))
			}
			from, err := command.ParseRegionKey(append(args, "")[0]) // without FROM, the first region
			if err != nil {
				return err
			}
			return f.withRegions(func(ctx context.Context, api *admin.Client, keys command.RegionKeys) error {
				shown, err := listRegions(ctx, api.Regions, keys.Stored(from), con.Limit(c, limit))
				if err != nil {
					return err
				}
				return printRegionAnswer(con, f, keys, shown, func() {
					printRegions(con.Out, keys, shown.Regions)
					if shown.Count > len(shown.Regions) {
						fmt.Fprintf(con.Out, "(%d of %d regions)\n", len(shown.Regions), shown.Count)
					}
				})
			})
		},
	}
	c.Flags().IntVar(&limit, "limit", 100, "maximum number of regions to list"+command.LimitHelp)
	return c
}

// regionPager is admin.Client.Regions.
type regionPager func(ctx context.Context, from []byte, limit int) (*admin.Regions, json.RawMessage, error)

// listRegions joins pages up to the limit or the last region. A limit of 0 means no limit.
func listRegions(ctx context.Context, fetch regionPager, from []byte, limit int) (*admin.Regions, error) {
	all := &admin.Regions{Regions: []*admin.Region{}}
	for {
		size := admin.MaxRegions
		if limit > 0 {
			size = min(size, limit-len(all.Regions))
		}
		page, _, err := fetch(ctx, from, size)
		if err != nil {
			return nil, err
		}

		all.Count, all.Regions = page.Count, append(all.Regions, page.Regions...)
		if len(page.Regions) < size || len(all.Regions) == limit {
			return all, nil
		}
		if from, err = hex.DecodeString(page.Regions[size-1].EndKey); err != nil || len(from) == 0 {
			return all, err
		}
	}
}
