package admin

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/docker/go-units"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Region returns the command region.
func Region(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "region",
		Short: "Inspect, split, merge and move regions",
		Long: `Inspect, split, merge and move regions.

Each change runs as an operator, which is a list of steps for the region's stores. A command
waits until its operator ends. With --no-wait, it returns as soon as the operator has started.
See docs/run/regions.md.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	c.AddCommand(regionList(con, f), regionShow(con, f), regionSplit(con, f), regionPresplit(con, f), regionScatter(con, f), regionMerge(con, f), regionTransfer(con, f),
		regionAddPeer(con, f), regionRemovePeer(con, f), regionMovePeer(con, f), regionRaft(con, &f.Flags))
	return c
}

// describePeer returns a replica's store, role and condition for the table.
func describePeer(r *admin.Region, p *admin.Peer) string {
	text := strconv.FormatUint(p.StoreID, 10)
	if p.RoleName != "Voter" {
		text += " " + strings.ToLower(p.RoleName)
	}
	if r.Leader != nil && r.Leader.ID == p.ID {
		text += " leader"
	}
	for _, q := range r.PendingPeers {
		if q.ID == p.ID {
			text += " pending"
		}
	}
	for _, d := range r.DownPeers {
		if d.Peer.ID == p.ID {
			text += fmt.Sprintf(" down %ds", d.Seconds)
		}
	}
	return text
}

func printRegions(w io.Writer, keys command.RegionKeys, list []*admin.Region) {
	t := command.NewTable(w, "region", "from", "to", "epoch", "stores", "size", "keys")
	for _, r := range list {
		places := make([]string, len(r.Peers))
		for i, p := range r.Peers {
			places[i] = describePeer(r, p)
		}
		size, rows := regionSize(r)
		t.AppendRow(table.Row{r.ID, keys.From(r.StartKey), keys.To(r.EndKey),
			fmt.Sprintf("%d/%d", r.Epoch.ConfVer, r.Epoch.Version), strings.Join(places, ", "), size, rows})
	}
	t.Render()
}

// regionSize formats a region's size and number of keys, which are unknown until its leader has
// measured it.
func regionSize(r *admin.Region) (size, keys string) {
	if r.ApproximateBytes == nil {
		return "-", "-"
	}
	return units.BytesSize(float64(*r.ApproximateBytes)), strconv.FormatUint(r.ApproximateKeys, 10)
}
