package plans

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

const (
	// waitTimeout is the default time-out of the commands that wait for a plan.
	waitTimeout = 7 * 24 * time.Hour

	pollEvery   = 250 * time.Millisecond
	pollTimeout = 10 * time.Second
	reportEvery = 5 * time.Second // unless the state changes
)

func (p *commands) commit() *cobra.Command {
	wait := false
	c := &cobra.Command{
		Use:   "commit FINGERPRINT",
		Short: "Commit the staged changes",
		Long: `Commit the staged changes, with the fingerprint that flotilla plan show has printed.

The commit is rejected if the staged changes, the stores, their labels or the settings have changed
since then, or if the cluster is not settled. Writes and splits do not matter.`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().BoolVar(&wait, "wait", false, "wait until the plan is done, and report progress")
	c.RunE = func(_ *cobra.Command, args []string) error {
		commit := func(api *admin.Client, ctx context.Context) (*admin.Plans, json.RawMessage, error) {
			return api.CommitPlan(ctx, args[0])
		}
		if wait {
			return p.follow(c, commit)
		}
		p.WaitLong(c, computeTimeout)
		return p.send(commit, func(plans *admin.Plans) {
			p.printState(plans)
			p.con.Printf("flotilla plan show and flotilla transfers show the progress; flotilla plan cancel withdraws the plan.\n")
		})
	}
	return c
}

func (p *commands) wait() *cobra.Command {
	c := &cobra.Command{
		Use:   "wait",
		Short: "Wait until the committed plan is done",
		Long: `Wait until the committed plan is done, and report its progress. The command fails if the plan is
canceled. It keeps waiting while the plan is paused or stopped, and while no scheduler leads.`,
		Args: cobra.NoArgs,
	}
	c.RunE = func(*cobra.Command, []string) error { return p.follow(c, (*admin.Client).Plans) }
	return c
}

// follow makes a request, and waits until the plan in its response is over.
func (p *commands) follow(c *cobra.Command, first request) error {
	p.WaitLong(c, waitTimeout)
	return p.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
		ask := func(call request, timeout time.Duration) (plans *admin.Plans, raw json.RawMessage, err error) {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			err = p.AtLeader(ctx, s, func(api *admin.Client) (err error) {
				plans, raw, err = call(api, ctx)
				return err
			})
			return plans, raw, err
		}
		plans, raw, err := ask(first, computeTimeout)
		if err != nil {
			return err
		}
		if plans.Committed == nil {
			return command.NotMet("no plan has been committed")
		}
		r := reporter{con: p.con}
		for number := plans.Committed.Number; !plans.Committed.Over(); {
			r.report(plans.Committed)
			_ = env.Real().Sleep(ctx, pollEvery)
			switch next, answer, err := ask((*admin.Client).Plans, pollTimeout); {
			case err == nil && (next.Committed == nil || next.Committed.Number != number):
				return command.NotMet(fmt.Sprintf("plan %d is no longer the scheduler's plan: flotilla events shows what has happened", number))
			case err == nil:
				plans, raw, r.away = next, answer, false
			case ctx.Err() != nil || !command.SchedulerUnavailable(err):
				return command.StoppedWaiting(ctx, err, progress(plans.Committed), "flotilla plan show; flotilla plan cancel stops it")
			case !r.away:
				r.away = true
				fmt.Fprintf(p.con.Err, "%v; still waiting\n", err)
			}
		}
		if plans.Committed.State == admin.PlanCanceled {
			return command.NotMet(progress(plans.Committed))
		}
		return p.con.PrintResult(&p.Format, raw, func() { p.printState(plans) })
	})
}

// A reporter prints a plan's progress now and then.
type reporter struct {
	con                  *command.Console
	at                   time.Time
	line, state, adapted string
	away                 bool // the user knows that no scheduler responds
}

func (r *reporter) report(c *admin.CommittedPlan) {
	if c.Adapted != r.adapted {
		r.adapted = c.Adapted
		fmt.Fprintf(r.con.Err, "plan %d has adapted: %s\n", c.Number, c.Adapted)
	}
	if line := progress(c); line != r.line && (c.State != r.state || time.Since(r.at) >= reportEvery) {
		r.at, r.line, r.state = time.Now(), line, c.State
		fmt.Fprintln(r.con.Err, line)
	}
}
