package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Slow returns the command slow.
func Slow(con *command.Console) *cobra.Command {
	var f command.Flags
	var q admin.SlowQuery
	c := &cobra.Command{
		Use:   "slow",
		Short: "List slow requests and where they spent their time",
		Long: `List the requests that took longer than their store's server.slow-request-threshold, newest first.

Each store keeps its last 1,000. The table names the phase in which a request spent the most time,
and -o json has all phases. docs/repair/slow-requests.md#read-the-phases says what to do about each.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if q.Limit < 1 || q.Limit > admin.MaxSlowLimit {
				return command.Usage(fmt.Errorf("--limit %d is not between 1 and %d", q.Limit, admin.MaxSlowLimit))
			}
			if c.Flags().Changed("store") && q.Store == 0 || c.Flags().Changed("region") && q.Region == 0 {
				return command.Usage(errors.New("0 is not the ID of a store or a region"))
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				list, raw, err := api.SlowRequests(ctx, q)
				if err != nil {
					return explainStoreQuery(err, "slow requests")
				}
				return con.PrintResult(&f.Format, raw, func() { printSlow(con, list) })
			})
		},
	}
	f.Add(c)
	c.Flags().IntVar(&q.Limit, "limit", 20, "requests to list at most, up to 1000")
	c.Flags().Uint64Var(&q.Store, "store", 0, "list only the requests of the store with this `ID`")
	c.Flags().Uint64Var(&q.Region, "region", 0, "list only the requests for the region with this `ID`")
	return c
}

func printSlow(con *command.Console, list *admin.SlowRequests) {
	switch {
	case len(list.Requests) > 0:
		t := command.NewTable(con.Out, "TIME", "STORE", "REGION", "METHOD", "TOOK", "LONGEST PHASE", "CLIENT", "ERROR")
		for _, r := range list.Requests {
			t.AppendRow([]any{
				r.Time.Local().Format(time.DateTime), r.Store, r.Region, command.AsTyped(r.Method), shortDuration(r.Seconds),
				longestPhase(r.Phases), command.AsTyped(r.Client), command.AsTyped(r.Error),
			})
		}
		t.Render()
	case list.ThresholdSeconds > 0:
		con.Printf("No recorded request took longer than %v.\n", shortDuration(list.ThresholdSeconds))
	case len(list.Missing) > 0:
		con.Printf("No slow request is known.\n")
	default:
		con.Printf("No store records slow requests. See server.slow-request-threshold.\n")
	}
	for _, m := range list.Missing {
		con.Notef("requests of store %d may be missing: %s", m.Store, command.AsTyped(m.Why))
	}
}

func longestPhase(phases []admin.Phase) string {
	if len(phases) == 0 {
		return ""
	}
	p := slices.MaxFunc(phases, func(a, b admin.Phase) int { return cmp.Compare(a.Seconds, b.Seconds) })
	return fmt.Sprintf("%s %v", command.AsTyped(p.Name), shortDuration(p.Seconds))
}

// shortDuration rounds seconds to three significant digits.
func shortDuration(seconds float64) time.Duration {
	d, unit := time.Duration(seconds*float64(time.Second)), time.Nanosecond
	for d/unit >= 1000 {
		unit *= 10
	}
	return d.Round(unit)
}

// explainStoreQuery adds advice to the error of a scheduler that lacks a route.
func explainStoreQuery(err error, what string) error {
	if errors.As(err, new(*admin.NoRoute)) {
		return command.Advise(command.NotMet("the scheduler's release cannot show "+what), "upgrade the schedulers")
	}
	return err
}
