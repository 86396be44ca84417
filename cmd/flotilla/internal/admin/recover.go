package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Recover returns the command recover, and its flag --output for further subcommands.
func Recover(con *command.Console) (*cobra.Command, *command.Format) {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "recover",
		Short: "Recover from lost hosts, schedulers or stores",
		Long: `Restore service after the regions or the schedulers have lost their majority. PD calls this unsafe
recovery, because recent writes may be lost.

Read docs/repair/lost-store.md first.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	c.AddCommand(recoverHosts(con, f), recoverSchedulers(con, f), recoverQuorum(con, f), recoverShow(con, f), recoverDiscard(con, f))
	return c, &f.Format
}

func recoverQuorum(con *command.Console, f *clusterFlags) *cobra.Command {
	var lost []uint
	var plan string
	yes, old := false, false
	c := &cobra.Command{
		Use:   "quorum {--lost-stores ID,... | --old-copies} [--yes] | --plan ID",
		Short: "Plan or run the recovery of a lost quorum",
		Long: `Recover the regions that have permanently lost a majority of their replicas.

Without --yes or --plan, the command only shows the plan and the data that may be lost.

The lost stores must be down and must never return: the scheduler rejects them from then on.
Writes that only those stores held are lost. A region that has no replica left is replaced by an
empty region. That requires --plan, and --yes is not enough. So does a region whose only replica
is quarantined.

Afterwards, reads of the recovered keys at earlier times fail, because versions may be missing.

Use --old-copies if no store is lost, but some disks were restored from older copies. A region
without a majority of other replicas then continues from the replica with the most up-to-date
log. If that replica is an older copy, the writes made since the copy are lost.

Regions that still have a majority are not changed. A replica does not count toward a majority
if it is quarantined, or if its store has never received it.

See docs/repair/lost-store.md#recover-from-a-lost-majority.`,
		Args: cobra.NoArgs,
	}
	c.Flags().UintSliceVar(&lost, "lost-stores", nil, "IDs of the permanently lost stores")
	c.Flags().BoolVar(&old, "old-copies", false, "recover from disks that were restored from older copies, when no store is lost")
	c.Flags().StringVar(&plan, "plan", "", "execute the plan with this ID, which an earlier run has printed")
	c.Flags().BoolVar(&yes, "yes", false, "execute the plan immediately")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if (len(lost) == 0 && !old) == (plan == "") {
			return command.Usage(errors.New("give --lost-stores or --old-copies, or the --plan that was made for them"))
		}
		f.WaitLong(c, 10*time.Minute)
		return f.withRegions(func(ctx context.Context, api *admin.Client, keys command.RegionKeys) error {
			return recoverFrom(ctx, con, api, keys, f, lost, plan, yes)
		})
	}
	return c
}

func recoverShow(con *command.Console, f *clusterFlags) *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the progress of the latest recovery", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.withRegions(func(ctx context.Context, api *admin.Client, keys command.RegionKeys) error {
				r, raw, err := api.Recovery(ctx)
				if err != nil {
					return err
				}
				return printRegionAnswer(con, f, keys, raw, func() { printRecovery(con.Out, keys, r) })
			})
		},
	}
}

// recoverFrom makes and shows a plan unless one is given, and executes it if the user has confirmed.
func recoverFrom(ctx context.Context, con *command.Console, api *admin.Client, keys command.RegionKeys, f *clusterFlags, lost []uint, plan string, yes bool) error {
	if plan == "" {
		req := admin.RecoveryRequest{OldCopies: len(lost) == 0, PlanOnly: true}
		for _, id := range lost {
			req.Stores = append(req.Stores, uint64(id))
		}
		r, raw, err := runRecovery(ctx, con, api, req, func(r *admin.Recovery) bool { return r.Stage == "planned" })
		if err != nil {
			return err
		}
		empty := len(r.Plan.Regions)+len(r.Plan.Gone) == 0
		if yes && len(r.Plan.Gone) > 0 {
			printRecovery(con.Err, keys, r)
			return command.NotMet(fmt.Sprintf("%s would lose all data and start empty: to confirm, name the plan (--plan %s)", command.Count(len(r.Plan.Gone), "region"), r.Plan.ID))
		}
		if yes && slices.ContainsFunc(r.Plan.Regions, isQuarantined) {
			printRecovery(con.Err, keys, r)
			return command.NotMet(fmt.Sprintf("a region would continue from a quarantined replica: to confirm, name the plan (--plan %s)", r.Plan.ID))
		}
		if !yes || empty {
			return printRegionAnswer(con, f, keys, raw, func() {
				printRecovery(con.Out, keys, r)
				if !empty {
					fmt.Fprintf(con.Out, "\nNothing was done yet. To execute the plan: flotilla recover quorum --plan %s\n", r.Plan.ID)
				}
			})
		}
		plan = r.Plan.ID
		if !f.JSON() {
			printRecovery(con.Out, keys, r)
			fmt.Fprintln(con.Out)
		}
	}

	noteEtcdKeyspaces(ctx, con, api) // first, because the user may stop waiting
	r, raw, err := runRecovery(ctx, con, api, admin.RecoveryRequest{Plan: plan}, func(r *admin.Recovery) bool { return r.Stage == "finished" && r.Short == 0 })
	if err != nil {
		return err
	}
	return printRegionAnswer(con, f, keys, raw, func() { fmt.Fprintln(con.Out, recoveryLine(r)) })
}

// runRecovery sends a request and reports the progress until done returns true.
func runRecovery(ctx context.Context, con *command.Console, api *admin.Client, req admin.RecoveryRequest, done func(*admin.Recovery) bool) (*admin.Recovery, json.RawMessage, error) {
	r, raw, err := api.Recover(ctx, req)
	if err != nil {
		return nil, nil, err
	}
	said := ""
	for {
		if r.Stage == "failed" {
			return nil, nil, command.NotMet(recoveryLine(r))
		}
		if done(r) {
			return r, raw, nil
		}
		if line := recoveryLine(r); line != said {
			fmt.Fprintln(con.Err, line)
			said = line
		}
		_ = env.Real().Sleep(ctx, followEvery)
		if r, raw, err = api.Recovery(ctx); err != nil {
			return nil, nil, command.StoppedWaiting(ctx, err, said, "flotilla recover show")
		}
	}
}

func isQuarantined(p admin.PlannedRegion) bool { return p.Quarantined }
