package admin

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// explainedPerAuthor limits the verdicts of one scheduler in the text; JSON has all.
const explainedPerAuthor = 20

// Explain returns the command explain.
func Explain(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "explain",
		Short: "Explain scheduling decisions",
		Long: `Explain why the scheduler has moved a replica or a leader, or why it does not move one.

The replica checker and the balancing schedulers record their reasons when they decide. After a
restart or a change of the scheduler's leader, the earlier reasons are gone.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	sub := func(c *cobra.Command) *cobra.Command {
		c.RunE = func(c *cobra.Command, args []string) error {
			if c.Name() != "scheduler" {
				if _, err := command.ParseIDs(args); err != nil {
					return err
				}
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				e, raw, err := api.Explain(ctx, c.Name(), oneOrAll(args))
				if err != nil {
					return asUsage(err)
				}
				return con.PrintResult(&f.Format, raw, func() { printExplanation(con.Out, e) })
			})
		}
		return c
	}
	c.AddCommand(
		sub(&cobra.Command{
			Use:   "region ID",
			Short: "Explain the placement of a region",
			Args:  cobra.ExactArgs(1),
		}),
		sub(&cobra.Command{
			Use:   "store ID",
			Short: "Explain why a store gains or loses regions",
			Long: `Explain why a store gains or loses regions. For a store that is being removed, also show what
the removal is waiting for.`,
			Args: cobra.ExactArgs(1),
		}),
		sub(&cobra.Command{
			Use:   "scheduler [NAME]",
			Short: "Explain the latest decisions of a balancing scheduler",
			Long: `Show what a balancing scheduler found the last time it ran.

NAME is replica-checker, or a name that flotilla balance list prints. Without a name, the
command shows all of them.`,
			Args: cobra.MaximumNArgs(1),
		}))
	return c
}

func printExplanation(w io.Writer, e *admin.Explanation) {
	ago := func(t time.Time) time.Duration { return e.Now.Sub(t).Round(time.Second) }
	var parts []string
	if len(e.State) > 0 {
		parts = append(parts, strings.Join(e.State, "\n"))
	}
	if len(e.Operators) > 0 {
		text := "operators:"
		for _, o := range e.Operators {
			text += fmt.Sprintf("\n  %s (began %v ago)\n    %s", operatorLine(o), ago(o.Began), operatorReason(o))
			if next := stepsDone(o); o.Status == "RUNNING" && next < len(o.Steps) {
				text += "\n    next: " + o.Steps[next].Step
			}
		}
		parts = append(parts, text)
	}
	n := 0
	for i, v := range e.Verdicts {
		if i == 0 || v.By != e.Verdicts[i-1].By {
			parts, n = append(parts, v.By+":"), 0
		}
		line := v.Text
		switch n++; {
		case n > explainedPerAuthor+1:
			continue
		case n > explainedPerAuthor:
			line = "(-o json shows more)"
		case ago(v.At) > 2*time.Second:
			line += fmt.Sprintf(" (%v ago)", ago(v.At))
		}
		parts[len(parts)-1] += "\n  " + line
	}
	if len(parts) == 0 {
		parts = []string{"it has found nothing to do"}
	}
	fmt.Fprintln(w, strings.Join(parts, "\n\n"))
}

// operatorReason returns who wanted an operator, and why.
func operatorReason(o *admin.Operator) string {
	if o.By == "" {
		return "requested by " + o.Origin
	}
	return o.By + " chose it, because " + o.Why
}
