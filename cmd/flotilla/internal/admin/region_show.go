package admin

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func regionShow(con *command.Console, f *clusterFlags) *cobra.Command {
	key := ""
	c := &cobra.Command{
		Use:   "show ID | show --key KEY",
		Short: "Show one region",
	}
	c.Flags().StringVar(&key, "key", "", "show the region that holds this key")
	c.Args = func(c *cobra.Command, args []string) error {
		if (len(args) == 1) == c.Flags().Changed("key") || len(args) > 1 {
			return errors.New("give the ID of a region, or --key")
		}
		return nil
	}
	c.RunE = func(_ *cobra.Command, args []string) error {
		id, err := command.ParseIDs(args)
		if err != nil {
			return err
		}
		parsed, err := command.ParseRegionKey(key)
		if err != nil {
			return err
		}
		return f.withRegions(func(ctx context.Context, api *admin.Client, keys command.RegionKeys) (err error) {
			var raw json.RawMessage
			var shown *admin.Region
			if len(id) > 0 {
				shown, raw, err = api.Region(ctx, id[0])
			} else {
				shown, raw, err = api.RegionByKey(ctx, keys.Stored(parsed))
			}
			if err != nil {
				return err
			}
			return printRegionAnswer(con, f, keys, raw, func() { printRegions(con.Out, keys, []*admin.Region{shown}) })
		})
	}
	return c
}
