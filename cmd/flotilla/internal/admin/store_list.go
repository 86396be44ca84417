package admin

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func storeList(con *command.Console) *cobra.Command {
	f, removed := &clusterFlags{}, false
	c := &cobra.Command{
		Use:   "list",
		Short: "List the stores",
		Long:  `List the stores with their state, disk usage and release, and the progress of any removal.`,
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				list := api.Stores
				if removed {
					list = api.RemovedStores
				}
				shown, raw, err := list(ctx)
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() {
					if !removed {
						shown.Stores = withoutRemoved(con.Out, shown.Stores)
					}
					printStores(con.Out, shown.Stores, time.Now())
				})
			})
		},
	}
	f.Add(c)
	c.Flags().BoolVar(&removed, "removed", false, "list only permanently removed stores")
	return c
}

func isLeaving(s *admin.Store) bool { return s.Store.NodeStateName == "Removing" }

// storeHealth returns a store's state regardless of whether it is leaving.
func storeHealth(s *admin.Store, now time.Time) string {
	words := map[string]string{"Tombstone": "removed", "Offline": stateUp}
	state := words[s.Store.StateName]
	if state == "" {
		state = strings.ToLower(s.Store.StateName)
	}
	if state == stateUp && now.Sub(time.Unix(0, s.Store.LastHeartbeat)) > upFor {
		state = stateDisconnected // the scheduler has just started and still waits for this store
	}
	if state == stateUp && s.Silence != nil {
		state = "does not answer"
	}
	return state
}

// storeState returns a store's state for the table. A leaving store may also be down.
func storeState(s *admin.Store, now time.Time) string {
	switch state := storeHealth(s, now); {
	case s.Store.Staged && !isLeaving(s):
		return state + ", staged"
	case !isLeaving(s):
		return state
	case state == stateUp:
		return "leaving, " + replicasLeft(s)
	default:
		return "leaving, " + state + ", " + replicasLeft(s)
	}
}

// replicasLeft describes how many replicas a leaving store still holds.
func replicasLeft(s *admin.Store) string {
	return command.Count(s.Status.RegionCount, "replica") + " to move"
}

// removalProgress describes the progress of a removal, and any obstacle.
func removalProgress(s *admin.Store) string {
	text := fmt.Sprintf("store %d is leaving: %s", s.Store.ID, replicasLeft(s))
	if s.Leaving == nil {
		return text
	}
	if s.Leaving.Moving > 0 {
		text += fmt.Sprintf(", %d in progress", s.Leaving.Moving)
	}
	if done := int(100 * s.Leaving.Progress); done > 0 {
		text += fmt.Sprintf(", %d %% done", done)
	}
	if s.Leaving.LeftSeconds > 0 {
		text += toGo(s.Leaving.LeftSeconds)
	}
	if s.Leaving.WaitsFor != "" {
		text += "; " + s.Leaving.WaitsFor
	}
	return text
}

func lastHeard(s *admin.Store, now time.Time) string {
	if s.Store.LastHeartbeat == 0 {
		return "never"
	}
	return max(0, now.Sub(time.Unix(0, s.Store.LastHeartbeat))).Round(time.Second).String() + " ago"
}

// withoutRemoved prints the ids of the removed stores and returns the other stores.
func withoutRemoved(w io.Writer, list []*admin.Store) (there []*admin.Store) {
	var removed []uint64
	for _, s := range list {
		if s.Store.StateName == "Tombstone" {
			removed = append(removed, s.Store.ID)
		} else {
			there = append(there, s)
		}
	}
	if len(removed) > 0 {
		fmt.Fprintf(w, "removed: %s (flotilla store list --removed)\n\n", ids(removed))
	}
	return there
}

func printStores(w io.Writer, list []*admin.Store, now time.Time) {
	columns := []any{"store", "address", "state", "regions", "leaders", "size", "room left", "heard", "release"}
	if slices.ContainsFunc(list, func(s *admin.Store) bool { return len(s.Store.Labels) > 0 }) {
		columns = append(columns, "labels")
	}
	t := command.NewTable(w, columns...)
	for _, s := range list {
		size, room := diskUsage(s)
		row := table.Row{s.Store.ID, s.Store.Address, storeState(s, now), s.Status.RegionCount, s.Status.LeaderCount, size, room,
			lastHeard(s, now), storeRelease(s), command.DescribeLabels(s.Store.Labels)}
		t.AppendRow(row[:len(columns)])
	}
	t.Render()
	for _, s := range list {
		printStoreNotes(w, s)
	}
	if slices.ContainsFunc(list, func(s *admin.Store) bool { return s.Store.Release == "" }) {
		fmt.Fprintln(w, unknownRelease)
	}
}

// printStoreNotes says what is happening to the replicas of a store that is leaving or silent.
func printStoreNotes(w io.Writer, s *admin.Store) {
	if s.Silence != nil && s.Silence.Repair != "" {
		fmt.Fprintf(w, "store %d does not answer: %s\n", s.Store.ID, s.Silence.Repair)
	}
	if isLeaving(s) {
		fmt.Fprintln(w, removalProgress(s))
	} else if s.Store.Staged {
		fmt.Fprintf(w, "store %d receives nothing until a plan admits it: flotilla plan join %[1]d\n", s.Store.ID)
	}
}

// diskUsage returns the space that a store uses, and the space that it has left.
func diskUsage(s *admin.Store) (size, room string) {
	if s.Status.Capacity == "0B" { // not reported since the scheduler started
		return "-", "-"
	}
	return s.Status.UsedSize, s.Status.Available + " of " + s.Status.Capacity
}

// unknownRelease explains a missing release.
const unknownRelease = "A release is unknown if the store is too old to report it."

// storeRelease returns a store's release. Earlier releases report only their commit.
func storeRelease(s *admin.Store) string {
	switch {
	case s.Store.Release != "":
		return s.Store.Release
	case s.Store.GitHash != "" && s.Store.GitHash != "unknown":
		return "unknown (commit " + command.ShortCommit(s.Store.GitHash) + ")"
	}
	return "unknown"
}
