package plans

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// computeTimeout is the default time-out of the commands for which the scheduler computes a plan.
const computeTimeout = 10 * time.Minute

// maxPairs is how many pairs of stores the table has. There may be a million.
const maxPairs = 40

func (p *commands) show() *cobra.Command {
	c := &cobra.Command{
		Use:   "show",
		Short: "Show what the staged changes would do",
		Long: `Show what the staged changes would do: each store before and after, the bytes that move, their time
at the present limits, and the failures that the cluster survives. The output ends with the
fingerprint for flotilla plan commit.

While a committed plan is under way, or if nothing is staged, show that plan's progress instead.`,
		Args: cobra.NoArgs,
	}
	c.RunE = func(*cobra.Command, []string) error {
		p.WaitLong(c, computeTimeout)
		return p.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
			var shown struct {
				*admin.Plans
				Preview json.RawMessage `json:"preview,omitempty"`
			}
			if shown.Plans, _, err = api.Plans(ctx); err != nil {
				return err
			}
			if last := shown.Committed; len(shown.Staged) == 0 || last != nil && !last.Over() {
				return p.con.PrintResult(&p.Format, shown, func() { p.printCommitted(shown.Plans) })
			}
			var preview *admin.PlanPreview
			if preview, shown.Preview, err = api.PreviewPlan(ctx); err != nil {
				return err
			}
			return p.con.PrintResult(&p.Format, shown, func() { p.printPreview(preview) })
		})
	}
	return c
}

func (p *commands) printPreview(v *admin.PlanPreview) {
	p.printChanges("staged", v.Changes)
	p.con.Printf("\n")
	p.printStores(v.Stores)
	p.printPairs(v.Pairs)
	switch {
	case v.Work.Regions == 0:
		p.con.Printf("\nNo replica moves.\n")
	case v.Work.Seconds == 0:
		p.con.Printf("\nThe plan changes %s and copies %s. It cannot finish while %s.\n", command.Count(v.Work.Regions, "region"), copies(v.Work), v.LimitedBy)
	default:
		p.con.Printf("\nThe plan changes %s and copies %s.\nThat takes about %v, because %s.\n", command.Count(v.Work.Regions, "region"), copies(v.Work), duration(v.Work.Seconds), v.LimitedBy)
	}
	p.printTolerance(v.Tolerance)
	if len(v.Unsettled) > 0 {
		p.con.Printf("\nThe plan cannot be committed now, because the cluster is not settled:\n")
		for _, why := range v.Unsettled {
			p.con.Printf("  %s\n", why)
		}
	}
	p.con.Printf("\nTo commit this plan, run flotilla plan commit with its fingerprint:\n%s\n", v.Fingerprint)
}

func (p *commands) printStores(stores []admin.PlanStore) {
	columns := []any{"store", "regions", "leaders", "bytes", "disk used"}
	if slices.ContainsFunc(stores, func(s admin.PlanStore) bool { return len(s.Labels) > 0 }) {
		columns = append(columns, "labels")
	}
	t := command.NewTable(p.con.Out, columns...)
	for _, s := range stores {
		a, b := s.Before, s.After
		disk := func(x admin.PlanShare) string {
			if s.Capacity == 0 {
				return "-"
			}
			return fmt.Sprintf("%.0f %%", 100*float64(x.DiskUsed)/float64(s.Capacity))
		}
		row := table.Row{s.ID, change(a.Regions, b.Regions), change(a.Leaders, b.Leaders), change(size(a.Bytes), size(b.Bytes)), change(disk(a), disk(b)), command.DescribeLabels(s.Labels)}
		t.AppendRow(row[:len(columns)])
	}
	t.Render()
}

func change[T comparable](before, after T) string {
	if before == after {
		return fmt.Sprint(before)
	}
	return fmt.Sprintf("%v -> %v", before, after)
}

func (p *commands) printPairs(pairs []admin.PlanPair) {
	if len(pairs) == 0 {
		return
	}
	p.con.Printf("\n")
	t := command.NewTable(p.con.Out, "from", "to", "replicas", "bytes")
	name := func(store uint64, none string) string {
		if store == 0 {
			return none
		}
		return fmt.Sprint("store ", store)
	}
	largest := slices.Clone(pairs[:min(len(pairs), maxPairs)])
	slices.SortFunc(largest, func(a, b admin.PlanPair) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	for _, pair := range largest {
		t.AppendRow(table.Row{name(pair.From, "(added)"), name(pair.To, "(deleted)"), pair.Replicas, size(pair.Bytes)})
	}
	t.Render()
	if len(pairs) > maxPairs {
		p.con.Printf("These are the largest of %d pairs; --output json lists all.\n", len(pairs))
	}
}

func (p *commands) printTolerance(list []admin.Tolerance) {
	p.con.Printf("\n")
	t := command.NewTable(p.con.Out, "survives the loss of", "before", "during", "after")
	word := func(n int) string {
		switch n {
		case 0:
			return "no"
		case 1:
			return "yes"
		}
		return fmt.Sprintf("yes, of %d", n)
	}
	for _, x := range list {
		t.AppendRow(table.Row{"any " + x.Of, word(x.Before), word(x.During), word(x.After)})
	}
	t.Render()
	for _, x := range list {
		switch {
		case x.After < x.Before:
			p.con.Printf("warning: after this plan, the loss of %s can stop a part of the cluster\n", command.Count(x.After+1, x.Of))
		case x.During < x.Before:
			p.con.Printf("warning: during this plan, the loss of %s can stop a part of the cluster\n", command.Count(x.During+1, x.Of))
		}
	}
}

func size(bytes int64) string { return quantity.Size(bytes).Rounded() }

func copies(w admin.PlanWork) string {
	return fmt.Sprintf("%s (%s)", command.Count(w.Replicas, "replica"), size(w.Bytes))
}

func duration(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second)).Round(time.Second)
}
