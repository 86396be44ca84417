package admin

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// Balance returns the command balance.
func Balance(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "balance",
		Short: "Show and control load balancing",
		Long: `Show and control the balancing of leaders, data and traffic across the stores.

As in PD, each balancing task is called a scheduler and has a name, such as balance-leader.
Changes are stored, and survive a restart. Use flotilla config to tune the schedulers, and
flotilla explain to see the reasons for their decisions. See docs/run/balance.md.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	list := &cobra.Command{
		Use:   "list",
		Short: "List the balancing schedulers and their states",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return changeSchedulers(con, f, func(context.Context, *admin.Client) (json.RawMessage, error) { return nil, nil })
		},
	}
	resume := &cobra.Command{
		Use:   "resume [NAME]",
		Short: "Resume one or all balancing schedulers",
		Args:  cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return changeSchedulers(con, f, func(ctx context.Context, api *admin.Client) (json.RawMessage, error) {
				return api.PauseScheduler(ctx, oneOrAll(args), 0)
			})
		},
	}
	c.AddCommand(list, balancePause(con, f), resume, balanceHot(con, f), balanceLimit(con, f),
		balanceLeaders(con, f, settings.EvictLeader, &cobra.Command{
			Use:   "evict STORE",
			Short: "Move all leaders off a store",
			Long: `Move all leaders off a store, for example before you work on its machine.

The store gets no leaders until you run the command again with --stop.`,
		}),
		balanceLeaders(con, f, settings.GrantLeader, &cobra.Command{
			Use:   "grant STORE",
			Short: "Move leaders to a store",
			Long: `Make a store the leader of every region of which it has a replica.

This stays in effect until you run the command again with --stop.`,
		}))
	return c
}

func balancePause(con *command.Console, f *clusterFlags) *cobra.Command {
	var span time.Duration
	c := &cobra.Command{
		Use:   "pause [NAME]",
		Short: "Pause one or all balancing schedulers",
		Long: `Pause the named balancing scheduler. Without a name, pause all of them.

Operators that are already running continue, and lost replicas are still replaced.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if !c.Flags().Changed("for") {
				span = admin.Forever
			} else if span <= 0 {
				return command.Usage(errors.New("--for must be longer than 0; flotilla balance resume ends a pause"))
			}
			return changeSchedulers(con, f, func(ctx context.Context, api *admin.Client) (json.RawMessage, error) {
				return api.PauseScheduler(ctx, oneOrAll(args), span)
			})
		},
	}
	c.Flags().DurationVar(&span, "for", 0, "resume automatically after this duration (default: stay paused)")
	return c
}

// balanceLeaders completes c as the command of a scheduler that works for a list of stores.
func balanceLeaders(con *command.Console, f *clusterFlags, scheduler string, c *cobra.Command) *cobra.Command {
	stop := false
	c.Args = cobra.ExactArgs(1)
	c.RunE = func(_ *cobra.Command, args []string) error {
		id, err := command.ParseIDs(args)
		if err != nil {
			return err
		}
		return changeSchedulers(con, f, func(ctx context.Context, api *admin.Client) (json.RawMessage, error) {
			if stop {
				return api.RemoveScheduler(ctx, scheduler, id[0])
			}
			return api.AddScheduler(ctx, scheduler, id[0])
		})
	}
	c.Flags().BoolVar(&stop, "stop", false, "undo this command, so that the store's leaders are balanced again")
	return c
}

// changeSchedulers makes a change, and then shows the schedulers.
func changeSchedulers(con *command.Console, f *clusterFlags, change func(context.Context, *admin.Client) (json.RawMessage, error)) error {
	return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
		if _, err := change(ctx, api); err != nil {
			return asUsage(err)
		}
		list, raw, err := api.Schedulers(ctx)
		if err != nil {
			return err
		}
		return con.PrintResult(&f.Format, raw, func() { printSchedulers(con.Out, list) })
	})
}

func printSchedulers(w io.Writer, list []admin.Scheduler) {
	t := command.NewTable(w, "scheduler", "state", "operators", "stores")
	for _, s := range list {
		if !s.ResumeAt.IsZero() && s.ResumeAt.Before(settings.Forever) {
			s.Status += " until " + s.ResumeAt.Local().Format(time.DateTime)
		}
		t.AppendRow(table.Row{strings.TrimSuffix(s.Name, "-scheduler"), s.Status, s.Running, ids(s.Stores)})
	}
	t.Render()
}
