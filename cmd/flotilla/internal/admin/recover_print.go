package admin

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// recoveryLine returns a one-line summary of a recovery.
func recoveryLine(r *admin.Recovery) string {
	recovered := command.Count(len(r.Plan.Regions), "region")
	if n := len(r.Plan.Gone); n > 0 {
		recovered += fmt.Sprintf(" and %s", command.Count(n, "empty region"))
	}
	switch r.Stage {
	case "idle":
		return "no recovery was requested since this scheduler became the leader"
	case "collecting", "confirming":
		return fmt.Sprintf("collecting reports from the remaining stores; stores %s have not answered yet", commaList(r.WaitingFor))
	case "planned":
		return fmt.Sprintf("plan %s for %s%s", r.Plan.ID, recovered, withoutStores(r))
	case "preparing", "running":
		return fmt.Sprintf("recovering %s; %d to go", recovered, r.WithoutMajority)
	case "finished":
		if r.Short > 0 {
			return fmt.Sprintf("serving again: %s; %d still getting their replicas", recovered, r.Short)
		}
		line := fmt.Sprintf("done: %s recovered%s", recovered, withoutStores(r))
		if n := len(r.Plan.Stuck); n > 0 {
			line += fmt.Sprintf("; %s not recovered (flotilla recover show says why)", command.Count(n, "region"))
		}
		return line
	}
	return "the recovery failed: " + r.Why
}

func withoutStores(r *admin.Recovery) string {
	if len(r.LostStores) == 0 {
		return ""
	}
	return " without stores " + commaList(r.LostStores)
}

func commaList(list []uint64) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(list), " ", ", "), "[]")
}

func printRecovery(w io.Writer, keys command.RegionKeys, r *admin.Recovery) {
	fmt.Fprintln(w, recoveryLine(r))
	if r.Plan.ID == "" {
		return
	}
	if len(r.Plan.Regions) > 0 {
		fmt.Fprint(w, "\nThese regions have lost their majority. The replica with the most up-to-date log will lead; writes that only lost voters had are lost:\n")
		t := command.NewTable(w, "region", "from", "to", "leader on", "log to", "committed", "replicas left on", "lost voters on")
		for _, p := range r.Plan.Regions {
			lost := make([]uint64, len(p.Lost))
			for i, peer := range p.Lost {
				lost[i] = peer.StoreID
			}
			t.AppendRow(table.Row{p.ID, keys.From(p.StartKey), keys.To(p.EndKey), p.Leader.StoreID,
				fmt.Sprintf("%d/%d", p.LastTerm, p.Last), p.Commit, commaList(p.Left), commaList(lost)})
		}
		t.Render()
	}
	for _, p := range r.Plan.Regions {
		if p.RebuiltBecause != "" {
			printRebuilt(w, p)
		}
		if p.Leader.IsLearner {
			fmt.Fprintf(w, "region %d: only learners are left, which may lag far behind; the one on store %d becomes a voter\n", p.ID, p.Leader.StoreID)
		}
		if p.Ahead != 0 {
			fmt.Fprintf(w, "region %d: the learner on store %d has log entries that the region will lose; if they were committed, the store keeps its replica until you decide (flotilla recover discard --store %d)\n",
				p.ID, p.Ahead, p.Ahead)
		}
	}
	for _, p := range r.Plan.Regions {
		if slices.Contains(p.Old, p.Leader.StoreID) {
			fmt.Fprintf(w, "region %d: the disk of store %d is an older copy; ALL WRITES SINCE THAT COPY ARE LOST\n", p.ID, p.Leader.StoreID)
		}
	}
	for _, g := range r.Plan.Gone {
		name := fmt.Sprintf("region %d", g.ID)
		if g.ID == 0 {
			name = "an unknown region"
		}
		fmt.Fprintf(w, "%s, from %s to %s: no replica is left, ALL ITS DATA IS LOST; an empty region takes its place\n",
			name, keys.From(g.StartKey), keys.To(g.EndKey))
		if g.ID == 0 {
			fmt.Fprintln(w, "  a store that flotilla store list does not show may still have these keys: start all stores before you execute the plan")
		}
	}
	if len(r.Plan.Regions)+len(r.Plan.Gone) > 0 && keys != command.RegionKeysOf(kind.Raw) { // raw keys have no history
		printEndOfHistory(w, r.Plan)
	}
	for _, s := range r.Plan.Stuck {
		fmt.Fprintf(w, "region %d cannot be recovered in this way: %s\n", s.ID, s.Why)
	}
	if len(r.Plan.Regions)+len(r.Plan.Gone)+len(r.Plan.Stuck) == 0 {
		fmt.Fprintln(w, "There is nothing to recover: lost replicas are replaced automatically after schedule.max-store-down-time.")
	}
	fmt.Fprintf(w, "Not changed, because a majority remains: %s.\n", command.Count(r.Plan.Healthy, "region"))
}

// printRebuilt says where a new region takes the rows of a replica that cannot lead.
func printRebuilt(w io.Writer, p admin.PlannedRegion) {
	fmt.Fprintf(w, "region %d: %s; a new region takes the rows of the replica on store %d\n", p.ID, p.RebuiltBecause, p.Leader.StoreID)
	if p.Quarantined {
		fmt.Fprintf(w, "region %d: that replica is quarantined; ITS ROWS MAY BE WRONG OR MISSING, so compare them with a backup\n", p.ID)
	}
}

// printEndOfHistory says what the plan means for reads of the past.
func printEndOfHistory(w io.Writer, plan admin.Plan) {
	fmt.Fprintln(w, "The history of these keys ends with the recovery: reads, exports and undos at earlier times will fail, "+
		"and watches will be reset. Backups keep the earlier times.")
}
