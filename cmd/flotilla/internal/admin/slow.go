package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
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
and -o json has all phases. docs/repair/slow-requests.md#read-the-phases says what to do about each.
If a store has not responded, the command lists what it knows, and exits with 4.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if q.Limit < 0 || q.Limit > admin.MaxSlowLimit {
				return command.Usage(fmt.Errorf("--limit %d is not between 0 and %d", q.Limit, admin.MaxSlowLimit))
			}
			if c.Flags().Changed("store") && q.Store == 0 || c.Flags().Changed("region") && q.Region == 0 {
				return command.Usage(errors.New("0 is not the ID of a store or a region"))
			}
			q.Limit = con.Limit(c, q.Limit)
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				list, err := fetchSlow(ctx, api, q)
				if err != nil {
					return err
				}
				return cmp.Or(con.PrintResult(&f.Format, list, func() { printSlow(con, list) }), checkAllResponded(list))
			})
		},
	}
	f.Add(c)
	c.Flags().IntVar(&q.Limit, "limit", 20, "requests to list at most, up to 1000"+command.LimitHelp)
	c.Flags().Uint64Var(&q.Store, "store", 0, "list only the requests of the store with this `ID`")
	c.Flags().Uint64Var(&q.Region, "region", 0, "list only the requests for the region with this `ID`")
	return c
}

// fetchSlow is like api.SlowRequests, but a limit of 0 means all requests. One response has only as
// many as one store keeps, so a full response is replaced by those of the single stores.
func fetchSlow(ctx context.Context, api *admin.Client, q admin.SlowQuery) (*admin.SlowRequests, error) {
	ofAllStores := q.Limit == 0 && q.Store == 0
	q.Limit = cmp.Or(q.Limit, admin.MaxSlowLimit)
	list, _, err := api.SlowRequests(ctx, q)
	if err != nil || !ofAllStores || len(list.Requests) < q.Limit {
		return list, err
	}

	stores, _, err := api.Stores(ctx)
	if err != nil {
		return nil, err
	}
	list.Requests = nil
	for _, s := range stores.Stores {
		if metapb.StoreState(s.Store.State) == metapb.StoreState_Tombstone {
			continue
		}
		q.Store = s.Store.ID
		part, _, err := api.SlowRequests(ctx, q)
		if err != nil {
			return nil, err
		}
		list.Requests = append(list.Requests, part.Requests...)
	}
	slices.SortStableFunc(list.Requests, func(a, b admin.SlowRequest) int { return b.Time.Compare(a.Time) })
	return list, nil
}

// checkAllResponded returns an error if the list may lack the requests of a store.
func checkAllResponded(list *admin.SlowRequests) error {
	if len(list.Missing) == 0 {
		return nil
	}
	text := "the list may lack the requests of " + command.Count(len(list.Missing), "store")
	return command.Advise(command.NotMet(text), "flotilla status, or --store to list those of another store")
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
