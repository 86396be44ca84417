package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

func (a *app) gc() *cobra.Command {
	f := &regionFlags{}
	c := &cobra.Command{
		Use:   "gc",
		Short: "Show, run and hold back the garbage collection of old versions",
		Args:  subcommand,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.clusterFlags.add(c)
	f.outputFlag.add(c)
	c.AddCommand(&cobra.Command{
		Use:   "show",
		Short: "Show the safe point, and what holds it since when and for whom",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.withAPI(func(ctx context.Context, api *admin.Client) error {
				state, raw, err := api.GC(ctx)
				if err != nil {
					return err
				}
				return a.printAnswer(f, raw, func() { printGC(a.out, state) })
			})
		},
	}, a.gcRun(f), a.gcHold(f), a.gcRelease(f))
	return c
}

func (a *app) gcRun(f *regionFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "run",
		Short: "Run a round now and wait for it; it keeps the versions within gc.life-time, like every round",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.withAPI(func(ctx context.Context, api *admin.Client) error {
				state, raw, err := api.RunGC(ctx)
				if err != nil {
					return stoppedWaiting(ctx, err, "the round has not ended", "flotilla gc show")
				}
				if err := a.printAnswer(f, raw, func() { printGC(a.out, state) }); err != nil || state.Failure == "" {
					return err
				}
				try := "flotilla status"
				if len(state.Stuck) > 0 && strings.Contains(state.Failure, fmt.Sprint(state.Stuck[0].Start.Timestamp)) {
					try = fmt.Sprintf("flotilla txn end %d --dry-run", state.Stuck[0].Start.Timestamp)
				}
				return &advised{errors.New("the round failed, and the scheduler will retry it"), try}
			})
		},
	}
}

func (a *app) gcHold(f *regionFlags) *cobra.Command {
	var at moment
	var req admin.HoldRequest
	c := &cobra.Command{
		Use:   "hold NAME",
		Short: "Set, move or renew a barrier, which keeps a time and all later ones readable",
		Args:  cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if ttl, err := quantity.ParseDuration(req.TTL); err == nil && ttl > 0 {
				req.TTL = ttl.String() // schedulers of earlier releases know no days
			} else if req.TTL != "forever" {
				return &usageError{fmt.Errorf("--ttl %q is not a positive duration such as 24h or 7d, or forever", req.TTL)}
			}
			return f.withAPI(func(ctx context.Context, api *admin.Client) error {
				state, _, err := api.GC(ctx)
				if err != nil {
					return err
				}
				ts, err := at.resolve(client.Timestamp(state.Now.Timestamp))
				if err != nil {
					return err
				}
				req.Name, req.At = args[0], uint64(ts)
				if !at.given() {
					req.At = heldAt(state, req.Name)
				}
				h, raw, err := api.Hold(ctx, req)
				if err != nil {
					return err
				}
				return a.printAnswer(f, raw, func() { fmt.Fprintf(a.out, "set %s; expires: %s\n", holdLine(h), expiry(h)) })
			})
		},
	}
	c.Flags().Var(&at, "at", "a timestamp, a time or a time ago (5m); by default an existing barrier keeps its time, and a new one takes the present")
	c.Flags().StringVar(&req.TTL, "ttl", "24h", "how long the barrier lasts, or forever")
	return c
}

// heldAt returns the time of the named hold, or the present if there is none.
func heldAt(state *admin.GC, name string) uint64 {
	for _, h := range state.Holds {
		if h.Name == name && h.Kind != string(safepoint.GlobalBarrier) { // that has its own names
			return max(h.At.Timestamp, 1) // in a request 0 is the present
		}
	}
	return state.Now.Timestamp
}

func (a *app) gcRelease(f *regionFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "release NAME",
		Short: "Remove a barrier or a service safe point",
		Args:  cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return f.withAPI(func(ctx context.Context, api *admin.Client) error {
				h, raw, err := api.Release(ctx, args[0])
				if err != nil {
					return err
				}
				return a.printAnswer(f, raw, func() { fmt.Fprintf(a.out, "released %s\n", holdLine(h)) })
			})
		},
	}
}
