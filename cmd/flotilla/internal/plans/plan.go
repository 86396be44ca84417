package plans

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// commands is what the subcommands share.
type commands struct {
	con *command.Console
	command.Flags
}

// Command returns the command plan.
func Command(con *command.Console) *cobra.Command {
	p := &commands{con: con}
	c := &cobra.Command{
		Use:   "plan",
		Short: "Stage, review and commit changes of the cluster",
		Long: `Stage changes of the stores, read what they would do, and then commit them together.

Nothing moves until the commit, and changes that are committed together move each replica once.
A new store waits for its plan after flotilla config set server.staged=true, or with --staged. See
docs/run/scale.md.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	p.Add(c)
	c.AddCommand(p.staging()...)
	c.AddCommand(p.show(), p.commit(), p.wait(),
		p.simple("clear", "Drop the staged changes", "", (*admin.Client).ClearPlan, p.printStaged),
		p.simple("pause", "Pause the committed plan", `Pause the committed plan. Moves that have begun are finished, and repairs continue.`,
			(*admin.Client).PausePlan, p.printState),
		p.simple("resume", "Resume the paused plan", "", (*admin.Client).ResumePlan, p.printState),
		p.simple("cancel", "Cancel the committed plan", `Cancel the committed plan, and withdraw its changes: stores that are not removed yet stay, and the
labels and the number of replicas are as before. Stores that have joined remain in the cluster.
Ordinary balancing then evens out the stores.`, (*admin.Client).CancelPlan, p.printState))
	return c
}

// request is a call whose response has the plans.
type request func(*admin.Client, context.Context) (*admin.Plans, json.RawMessage, error)

// simple returns a command without arguments that makes one request.
func (p *commands) simple(name, short, long string, call request, text func(*admin.Plans)) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: short, Long: long, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return p.send(call, text) },
	}
}

func (p *commands) send(call request, text func(*admin.Plans)) error {
	return p.WithAPI(func(ctx context.Context, api *admin.Client) error {
		plans, raw, err := call(api, ctx)
		if err != nil {
			return err
		}
		return p.con.PrintResult(&p.Format, raw, func() { text(plans) })
	})
}
