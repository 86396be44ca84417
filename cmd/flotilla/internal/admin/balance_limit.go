package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func balanceLimit(con *command.Console, f *clusterFlags) *cobra.Command {
	c := &cobra.Command{
		Use:   "limit [STORE]",
		Short: "Show or set the store limits for moving replicas",
		Long: `Show or set how many replicas per minute may be added to a store and removed from it. Without
STORE, --add and --remove apply to every store.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			store, err := command.ParseIDs(args)
			if err != nil {
				return err
			}
			var changes []admin.LimitRequest
			for _, flag := range []string{"add", "remove"} {
				if n, _ := c.Flags().GetFloat64(flag); !(n >= 0 && n <= admin.Unlimited) {
					return command.Usage(fmt.Errorf("--%s %v is not between 0 (no limit) and %d", flag, n, int(admin.Unlimited)))
				} else if c.Flags().Changed(flag) {
					changes = append(changes, admin.LimitRequest{Type: flag + "-peer", Rate: cmp.Or(n, admin.Unlimited)})
				}
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				for _, change := range changes {
					if _, err := api.LimitStore(ctx, cmp.Or(store...), change); err != nil {
						return err
					}
				}
				limits, raw, err := api.StoreLimits(ctx)
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() { printLimits(con.Out, limits) })
			})
		},
	}
	c.Flags().Float64("add", 0, "replicas that may be added per minute; 0 means no limit")
	c.Flags().Float64("remove", 0, "replicas that may be removed per minute; 0 means no limit")
	return c
}

func printLimits(w io.Writer, limits map[uint64]admin.StoreLimit) {
	word := func(n float64) string {
		if n >= admin.Unlimited {
			return "no limit"
		}
		return fmt.Sprint(n)
	}
	t := command.NewTable(w, "store", "added a minute", "removed a minute")
	for _, id := range slices.Sorted(maps.Keys(limits)) {
		t.AppendRow(table.Row{id, word(limits[id].Add), word(limits[id].Remove)})
	}
	t.Render()
}
