package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func (a *app) recover() *cobra.Command {
	f := &regionFlags{}
	c := &cobra.Command{
		Use:   "recover",
		Short: "Restore service after a majority of replicas is lost; recent writes may be lost",
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.clusterFlags.add(c)
	f.outputFlag.add(c)
	c.AddCommand(a.recoverQuorum(f), a.recoverShow(f), a.recoverDiscard(f), a.recoverRows(f))
	return c
}

func (a *app) recoverQuorum(f *regionFlags) *cobra.Command {
	var lost []uint
	var plan string
	yes, old := false, false
	c := &cobra.Command{
		Use:   "quorum {--lost-stores ID,... | --old-copies} [--yes] | --plan ID",
		Short: "Restore regions that have permanently lost a majority of their replicas",
		Long: `Restore regions that have permanently lost a majority of their replicas.

Without --yes the command shows what would be done and what may be lost, and changes nothing.

The lost stores must be silent and must never come back: they are rejected from then on.
Writes that only they had are lost. A region without any replica left is replaced by an
empty one; that takes the plan's id, --yes is not enough.

With --old-copies no store is lost, but the disks of some were set back to older copies. A
region without a majority of other replicas goes on with the one that has the best log. If
that is an older copy, writes made since the copy are lost.

Regions that still have their majority are left alone.`,
		Args: cobra.NoArgs,
	}
	c.Flags().UintSliceVar(&lost, "lost-stores", nil, "the ids of the stores that are gone for good")
	c.Flags().BoolVar(&old, "old-copies", false, "no store is gone, but some disks are older copies")
	c.Flags().StringVar(&plan, "plan", "", "carry out this plan, which was shown before")
	c.Flags().BoolVar(&yes, "yes", false, "carry the plan out at once")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if (len(lost) == 0 && !old) == (plan == "") {
			return &usageError{errors.New("give --lost-stores or --old-copies, or the --plan that was made for them")}
		}
		if !c.Flags().Changed("timeout") {
			f.timeout = 10 * time.Minute
		}
		return f.withAPI(func(ctx context.Context, api *admin.Client) error { return a.recoverFrom(ctx, api, f, lost, plan, yes) })
	}
	return c
}

func (a *app) recoverShow(f *regionFlags) *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show how the newest recovery goes", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.withAPI(func(ctx context.Context, api *admin.Client) error {
				r, raw, err := api.Recovery(ctx)
				if err != nil {
					return err
				}
				return a.printAnswer(f, raw, func() { printRecovery(a.out, r) })
			})
		},
	}
}

// recoverFrom makes and shows a plan unless one is given, and executes it if the user has confirmed.
func (a *app) recoverFrom(ctx context.Context, api *admin.Client, f *regionFlags, lost []uint, plan string, yes bool) error {
	if plan == "" {
		req := admin.RecoveryRequest{OldCopies: len(lost) == 0, PlanOnly: true}
		for _, id := range lost {
			req.Stores = append(req.Stores, uint64(id))
		}
		r, raw, err := a.runRecovery(ctx, api, req, func(r *admin.Recovery) bool { return r.Stage == "planned" })
		if err != nil {
			return err
		}
		empty := len(r.Plan.Regions)+len(r.Plan.Gone) == 0
		if yes && len(r.Plan.Gone) > 0 {
			printRecovery(a.err, r)
			return &notMet{fmt.Sprintf("%s would begin empty: to want that, name the plan (--plan %s)", count(len(r.Plan.Gone), "region"), r.Plan.ID)}
		}
		if !yes || empty {
			return a.printAnswer(f, raw, func() {
				printRecovery(a.out, r)
				if !empty {
					fmt.Fprintf(a.out, "\nNothing was done yet. To carry it out: flotilla recover quorum --plan %s\n", r.Plan.ID)
				}
			})
		}
		plan = r.Plan.ID
		if !f.json() {
			printRecovery(a.out, r)
			fmt.Fprintln(a.out)
		}
	}
	r, raw, err := a.runRecovery(ctx, api, admin.RecoveryRequest{Plan: plan}, func(r *admin.Recovery) bool { return r.Stage == "finished" && r.Short == 0 })
	if err != nil {
		return err
	}
	return a.printAnswer(f, raw, func() { fmt.Fprintln(a.out, recoveryLine(r)) })
}

// runRecovery sends a request and reports the progress until done returns true.
func (a *app) runRecovery(ctx context.Context, api *admin.Client, req admin.RecoveryRequest, done func(*admin.Recovery) bool) (*admin.Recovery, json.RawMessage, error) {
	r, raw, err := api.Recover(ctx, req)
	if err != nil {
		return nil, nil, err
	}
	said := ""
	for {
		if r.Stage == "failed" {
			return nil, nil, &notMet{recoveryLine(r)}
		}
		if done(r) {
			return r, raw, nil
		}
		if line := recoveryLine(r); line != said {
			fmt.Fprintln(a.err, line)
			said = line
		}
		select {
		case <-time.After(followEvery):
		case <-ctx.Done():
		}
		if r, raw, err = api.Recovery(ctx); err != nil {
			return nil, nil, stoppedWaiting(ctx, err, said, "flotilla recover show")
		}
	}
}

// recoveryLine returns a one-line summary of a recovery.
func recoveryLine(r *admin.Recovery) string {
	recovered := count(len(r.Plan.Regions), "region")
	if n := len(r.Plan.Gone); n > 0 {
		recovered += fmt.Sprintf(" and %s from nothing", count(n, "region"))
	}
	switch r.Stage {
	case "idle":
		return "no recovery was asked for since the scheduler began to lead"
	case "collecting", "confirming":
		return fmt.Sprintf("asking the stores that are left what they have; stores %s have not answered yet", storeList(r.WaitingFor))
	case "planned":
		return fmt.Sprintf("plan %s for %s%s", r.Plan.ID, recovered, withoutStores(r))
	case "preparing", "running":
		return fmt.Sprintf("recovering %s; %d to go", recovered, r.WithoutMajority)
	case "finished":
		if r.Short > 0 {
			return fmt.Sprintf("serving again: %s; %d still getting their replicas", recovered, r.Short)
		}
		return fmt.Sprintf("done: %s recovered%s", recovered, withoutStores(r))
	}
	return "the recovery failed: " + r.Why
}

func withoutStores(r *admin.Recovery) string {
	if len(r.LostStores) == 0 {
		return ""
	}
	return " without stores " + storeList(r.LostStores)
}

func storeList(list []uint64) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(list), " ", ", "), "[]")
}

func printRecovery(w io.Writer, r *admin.Recovery) {
	fmt.Fprintln(w, recoveryLine(r))
	if r.Plan.ID == "" {
		return
	}
	if len(r.Plan.Regions) > 0 {
		fmt.Fprint(w, "\nThese have lost their majority. The replica with the best log will lead; writes that only lost voters had are lost:\n")
		t := newTable(w, "region", "from", "to", "leader on", "log to", "committed", "replicas left on", "lost voters on")
		for _, p := range r.Plan.Regions {
			lost := make([]uint64, len(p.Lost))
			for i, peer := range p.Lost {
				lost[i] = peer.StoreID
			}
			t.AppendRow(table.Row{p.ID, lowerBound(fromHex(p.StartKey)), upperBound(fromHex(p.EndKey)), p.Leader.StoreID,
				fmt.Sprintf("%d/%d", p.LastTerm, p.Last), p.Commit, storeList(p.Left), storeList(lost)})
		}
		t.Render()
	}
	for _, p := range r.Plan.Regions {
		if p.Ahead != 0 {
			fmt.Fprintf(w, "region %d: the learner on store %d has more of the log, and the region goes on without that; if it was committed, the store keeps it until you decide (flotilla recover discard --store %d)\n",
				p.ID, p.Ahead, p.Ahead)
		}
	}
	for _, p := range r.Plan.Regions {
		if slices.Contains(p.Old, p.Leader.StoreID) {
			fmt.Fprintf(w, "region %d: the disk of store %d is an older copy; WHAT WAS WRITTEN SINCE THAT COPY WAS MADE IS LOST\n", p.ID, p.Leader.StoreID)
		}
	}
	for _, g := range r.Plan.Gone {
		fmt.Fprintf(w, "region %d, from %s to %s: no replica is left, ALL ITS DATA IS LOST; an empty region takes its place\n",
			g.ID, lowerBound(fromHex(g.StartKey)), upperBound(fromHex(g.EndKey)))
	}
	for _, s := range r.Plan.Stuck {
		fmt.Fprintf(w, "region %d cannot be recovered in this way: %s\n", s.ID, s.Why)
	}
	if len(r.Plan.Regions)+len(r.Plan.Gone) == 0 {
		fmt.Fprintln(w, "There is nothing to recover: lost replicas are replaced by themselves after schedule.max-store-down-time.")
	}
	fmt.Fprintf(w, "Left alone, because a majority is there: %s.\n", count(r.Plan.Healthy, "region"))
}
