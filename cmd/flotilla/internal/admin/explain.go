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
		Short: "Show why the scheduler has moved something, or does not",
		Long: "Show why the scheduler has moved something, or does not.\n\n" +
			"The reasons are those that the checker and the schedulers recorded when they decided. A new leader starts without any.",
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	sub := func(use, short string, args cobra.PositionalArgs) *cobra.Command {
		return &cobra.Command{Use: use, Short: short, Args: args, RunE: func(c *cobra.Command, args []string) error {
			if c.Name() != "scheduler" {
				if _, err := parseIDs(args); err != nil {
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
		}}
	}
	c.AddCommand(
		sub("region ID", "Show why a region is where it is, and why it does not move", cobra.ExactArgs(1)),
		sub("store ID", "Show why a store gets or loses regions, and what its removal waits for", cobra.ExactArgs(1)),
		sub("scheduler [NAME]", "Show what a scheduler or replica-checker found in its last turn", cobra.MaximumNArgs(1)))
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
