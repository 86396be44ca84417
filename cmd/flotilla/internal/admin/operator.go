package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Operator returns the command operator.
func Operator(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "operator",
		Short: "List, add and cancel operators",
		Long: `List, add and cancel operators.

As in PD, an operator is a list of steps with which the scheduler changes one region, for
example to move a replica. A region has at most one running operator. See
docs/run/regions.md#move-a-region-by-hand.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	c.AddCommand(operatorList(con, f), operatorShow(con, f), operatorAdd(con, f), operatorCancel(con, f))
	return c
}

func stepsDone(o *admin.Operator) (n int) {
	for _, s := range o.Steps {
		if s.Done {
			n++
		}
	}
	return n
}

// operatorLine returns a one-line summary of an operator.
func operatorLine(o *admin.Operator) string {
	text := fmt.Sprintf("%s of region %d: %s, %d of %s", o.Name, o.RegionID, statusWord(o.Status), stepsDone(o), command.Count(len(o.Steps), "step"))
	if why := o.EndReason + o.Hitch; why != "" { // at most one is set
		text += ": " + why
	}
	return text
}

// operatorFailure returns an error if the operator ended without success.
func operatorFailure(o *admin.Operator) error {
	if o.Status == "" || o.Status == "RUNNING" || o.Status == "SUCCESS" {
		return nil
	}
	return command.NotMet(operatorLine(o))
}

func printOperator(w io.Writer, o *admin.Operator) {
	fmt.Fprintf(w, "%s (requested by %s, started %s)\n", operatorLine(o), o.Origin, o.Began.Local().Format(time.DateTime))
	if o.By != "" {
		fmt.Fprintln(w, "  "+operatorReason(o))
	}
	for _, s := range o.Steps {
		mark := " "
		if s.Done {
			mark = "x"
		}
		fmt.Fprintf(w, "  [%s] %s\n", mark, s.Step)
	}
	printThen(w, o)
}

// printThen prints the scheduler's next change to the region, unless the operator failed.
func printThen(w io.Writer, o *admin.Operator) {
	if o.Then != "" && operatorFailure(o) == nil {
		fmt.Fprintf(w, "region %d: %s\n", o.RegionID, o.Then)
	}
}

func printOperators(w io.Writer, list []admin.Operator) {
	t := command.NewTable(w, "region", "operator", "wanted by", "status", "steps", "next or why it ended")
	for i := range list {
		o := &list[i]
		note := o.EndReason
		if next := stepsDone(o); o.Status == "RUNNING" && next < len(o.Steps) {
			if note = o.Steps[next].Step; o.Hitch != "" {
				note = o.Hitch
			}
		}
		t.AppendRow(table.Row{o.RegionID, o.Name, o.Origin, statusWord(o.Status), fmt.Sprintf("%d/%d", stepsDone(o), len(o.Steps)), note})
	}
	t.Render()
}

func statusWord(status string) string {
	words := map[string]string{"RUNNING": "running", "SUCCESS": "done", "TIMEOUT": "timed out", "FAILED": "failed", "CANCEL": "canceled", "REPLACE": "replaced"}
	if word, ok := words[status]; ok {
		return word
	}
	return status
}

// operatorFlags holds the flags --no-wait and --yes of the commands that start an operator.
type operatorFlags struct{ noWait, yes bool }

func (w *operatorFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&w.noWait, "no-wait", false, "return as soon as the operator has started")
}

func (w *operatorFlags) addYes(c *cobra.Command) {
	c.Flags().BoolVar(&w.yes, "yes", false, "skip the warning and the confirmation if only one replica would remain")
}

// operate starts an operator and, unless --no-wait is set, waits until it ends.
func operate(con *command.Console, f *clusterFlags, w operatorFlags, region uint64, req admin.OperatorRequest) error {
	if req.Name == "remove-peer" && !w.yes {
		if err := confirmRemoval(con, f, region, req.Store); err != nil {
			return err
		}
	}
	return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
		o, raw, err := api.AddOperator(ctx, req)
		if err != nil {
			return err
		}
		for o.Status == "RUNNING" && !w.noWait {
			if o, raw, err = followOperator(ctx, api, region, o); err != nil {
				return err
			}
		}
		if operatorFailure(o) != nil && !f.JSON() {
			return operatorFailure(o)
		}
		if err := con.PrintResult(&f.Format, raw, func() { printOutcome(con, o) }); err != nil {
			return err
		}
		return operatorFailure(o)
	})
}

func printOutcome(con *command.Console, o *admin.Operator) {
	if o.Name == "" {
		fmt.Fprintln(con.Out, "nothing to do")
		return
	}
	fmt.Fprintln(con.Out, operatorLine(o))
	printThen(con.Out, o)
}

// followEvery is the interval between polls of an operator or a recovery.
const followEvery = 50 * time.Millisecond

// followOperator pauses, then returns the new state of an operator.
func followOperator(ctx context.Context, api *admin.Client, region uint64, last *admin.Operator) (*admin.Operator, json.RawMessage, error) {
	_ = env.Real().Sleep(ctx, followEvery)
	o, raw, err := findOperator(ctx, api, region, last.Began)
	return o, raw, command.StoppedWaiting(ctx, err, operatorLine(last), fmt.Sprintf("flotilla operator show %d; flotilla operator cancel %d stops it", region, region))
}

// findOperator returns the region's operator that began at the given time, even if the region
// has a newer one by now.
func findOperator(ctx context.Context, api *admin.Client, region uint64, began time.Time) (*admin.Operator, json.RawMessage, error) {
	o, raw, err := api.Operator(ctx, region)
	if err != nil || o.Began.Equal(began) {
		return o, raw, err
	}
	ended, raw, err := api.EndedOperators(ctx)
	if err != nil {
		return nil, nil, err
	}
	var records []json.RawMessage
	if err := json.Unmarshal(raw, &records); err != nil {
		return nil, nil, err
	}
	for i, record := range slices.Backward(records) {
		if o := &ended[i]; o.RegionID == region && o.Began.Equal(began) {
			return o, record, nil
		}
	}
	return nil, nil, command.NotFound(fmt.Sprintf("the operator that this command started on region %d", region))
}
