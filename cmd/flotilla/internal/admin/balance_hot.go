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
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// hottestShown is how many regions of each kind balance hot prints; JSON has all.
const hottestShown = 10

// traffic is the output of balance hot.
type traffic struct {
	Stores *admin.StoreLoads `json:"stores"`
	Read   *admin.HotRegions `json:"read"`
	Write  *admin.HotRegions `json:"write"`
}

func balanceHot(con *command.Console, f *clusterFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "hot",
		Short: "Show store traffic and hot regions",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
				var t traffic
				if t.Stores, _, err = api.StoreLoads(ctx); err != nil {
					return err
				}
				if t.Read, _, err = api.HotRegions(ctx, "read"); err != nil {
					return err
				}
				if t.Write, _, err = api.HotRegions(ctx, "write"); err != nil {
					return err
				}
				return con.PrintResult(&f.Format, t, func() {
					printStoreLoads(con.Out, t.Stores)
					printHottest(con.Out, "reads/s", t.Read)
					printHottest(con.Out, "writes/s", t.Write)
				})
			})
		},
	}
}

func rate(n float64) string { return fmt.Sprintf("%.0f", n) }

func printStoreLoads(w io.Writer, l *admin.StoreLoads) {
	t := command.NewTable(w, "store", "reads/s", "keys/s", "bytes/s", "writes/s", "keys/s", "bytes/s")
	for _, id := range slices.Sorted(maps.Keys(l.Reads)) {
		t.AppendRow(table.Row{id, rate(l.Reads[id]), rate(l.KeysRead[id]), quantity.Size(l.BytesRead[id]).Rounded(),
			rate(l.Writes[id]), rate(l.KeysWritten[id]), quantity.Size(l.BytesWritten[id]).Rounded()})
	}
	t.Render()
}

func printHottest(w io.Writer, requests string, hot *admin.HotRegions) {
	var regions []admin.HotPeer
	for _, store := range hot.AsLeader {
		regions = append(regions, store.Regions...)
	}
	if len(regions) == 0 {
		return
	}
	slices.SortFunc(regions, func(a, b admin.HotPeer) int {
		return cmp.Or(cmp.Compare(b.Queries, a.Queries), cmp.Compare(a.RegionID, b.RegionID))
	})
	fmt.Fprintln(w)
	t := command.NewTable(w, "region", "leader", requests, "keys/s", "bytes/s")
	for _, r := range regions[:min(len(regions), hottestShown)] {
		t.AppendRow(table.Row{r.RegionID, r.StoreID, rate(r.Queries), rate(r.Keys), quantity.Size(r.Bytes).Rounded()})
	}
	t.Render()
}
