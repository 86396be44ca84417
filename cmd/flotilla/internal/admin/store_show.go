package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func storeShow(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:        "show ID",
		Short:      "Show the details of a store",
		Long:       `Show the state, release, labels, replicas and disk usage of a store.`,
		Args:       cobra.ExactArgs(1),
		SuggestFor: []string{"get", "describe"},
		RunE: func(_ *cobra.Command, args []string) error {
			id, err := command.ParseIDs(args)
			if err != nil {
				return err
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				s, raw, err := api.Store(ctx, id[0])
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() { printStore(con.Out, s, time.Now()) })
			})
		},
	}
	f.Add(c)
	return c
}

func printStore(w io.Writer, s *admin.Store, now time.Time) {
	line := func(name string, value any) { fmt.Fprintf(w, "%-11s %v\n", name, value) }
	size, room := diskUsage(s)
	line("store", s.Store.ID)
	line("state", storeState(s, now))
	line("address", cmp.Or(s.Store.Address, "-"))
	line("status port", cmp.Or(s.Store.StatusAddress, "-"))
	line("release", storeRelease(s))
	line("protocol", "TiKV "+s.Store.Version)
	line("labels", command.DescribeLabels(s.Store.Labels))
	if s.Store.StartedAt != 0 {
		line("started", time.Unix(s.Store.StartedAt, 0).UTC().Format(time.RFC3339))
	}
	line("heard", lastHeard(s, now))
	line("regions", s.Status.RegionCount)
	line("leaders", s.Status.LeaderCount)
	line("size", size)
	line("room left", room)
	line("snapshots", fmt.Sprintf("sending %d, receiving %d", s.Status.SendingSnapshots, s.Status.ReceivingSnapshots))
	printStoreNotes(w, s)
	if s.Store.Release == "" {
		fmt.Fprintln(w, unknownRelease)
	}
}
