package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// GC returns the command gc.
func GC(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "gc",
		Short: "Manage the garbage collection of old versions",
		Long: `Show, run and hold back the garbage collection (GC) of old versions.

GC deletes the versions that were replaced before the GC safe point. It runs only on a
transactional cluster. See docs/run/disk-space.md.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	c.AddCommand(&cobra.Command{
		Use:   "show",
		Short: "Show the GC safe point and what is blocking it",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				state, raw, err := api.GC(ctx)
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() { printGC(con.Out, state) })
			})
		},
	}, gcRun(con, f), gcHold(con, f), gcRelease(con, f))
	return c
}

func gcRun(con *command.Console, f *clusterFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "run",
		Short: "Run a round of garbage collection now",
		Long: `Run a round of garbage collection now, and wait until it ends.

Like every round, it keeps the versions that are needed to read within gc.life-time, or within
a keyspace's shorter history.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				state, raw, err := api.RunGC(ctx)
				if err != nil {
					return command.StoppedWaiting(ctx, err, "the round has not ended", "flotilla gc show")
				}
				if err := con.PrintResult(&f.Format, raw, func() { printGC(con.Out, state) }); err != nil || state.Failure == "" {
					return err
				}
				try := "flotilla status"
				if len(state.Stuck) > 0 && strings.Contains(state.Failure, fmt.Sprint(state.Stuck[0].Start.Timestamp)) {
					try = fmt.Sprintf("flotilla txn end %d --dry-run", state.Stuck[0].Start.Timestamp)
				}
				return command.Advise(errors.New("the round failed, and the scheduler will retry it"), try)
			})
		},
	}
}

func gcHold(con *command.Console, f *clusterFlags) *cobra.Command {
	var at command.Moment
	var req admin.HoldRequest
	var yes bool
	c := &cobra.Command{
		Use:   "hold NAME",
		Short: "Set or renew a GC barrier",
		Long: `Set, move or renew a GC barrier.

The safe point does not pass a barrier, so the data stays readable at the barrier's time and at
all later times. Without --at, a new barrier is set at the current time, and an existing barrier
keeps its time.`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			ttl, err := quantity.ParseDuration(req.TTL)
			if err == nil && ttl > 0 {
				req.TTL = ttl.String()
			} else if req.TTL != "forever" {
				return command.Usage(fmt.Errorf("--ttl %q is not a positive duration such as 24h or 7d, or forever", req.TTL))
			}

			var state *admin.GC
			if err := f.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
				state, _, err = api.GC(ctx)
				return err
			}); err != nil {
				return err
			}
			ts, err := at.Resolve(client.Timestamp(state.Now.Timestamp))
			if err != nil {
				return err
			}
			req.Name, req.At = args[0], uint64(ts)
			if !at.Given() {
				req.At = heldAt(state, req.Name)
			}
			if warning := weakerHold(findHold(state, req.Name), req, state.Now, ttl); warning != "" {
				if err := f.WarnAndConfirm(con, yes, warning, "Change the barrier?"); err != nil {
					return err
				}
			}

			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				h, raw, err := api.Hold(ctx, req)
				if err != nil {
					return err
				}
				if h.Warning != "" {
					con.Notef("%s", h.Warning)
				}
				return con.PrintResult(&f.Format, raw, func() { fmt.Fprintf(con.Out, "set %s; expires: %s\n", holdLine(h), expiry(h)) })
			})
		},
	}
	c.Flags().Var(&at, "at", "time of the barrier: a timestamp, a time or a duration ago (5m)")
	c.Flags().StringVar(&req.TTL, "ttl", "24h", "TTL of the barrier: a duration, or forever")
	return command.AddYes(c, &yes)
}

// heldAt returns the time of the named hold, or the present if there is none.
func heldAt(state *admin.GC, name string) uint64 {
	if h := findHold(state, name); h != nil {
		return max(h.At.Timestamp, 1) // in a request 0 is the present
	}
	return state.Now.Timestamp
}

// findHold returns the hold that a request with the name would replace, or nil.
func findHold(state *admin.GC, name string) *admin.Hold {
	for i, h := range state.Holds {
		if h.Name == name && h.Kind != string(safepoint.GlobalBarrier) { // that has its own names
			return &state.Holds[i]
		}
	}
	return nil
}

// weakerHold describes the protection that is lost if req replaces old. It returns "" if none is lost.
// A ttl of 0 means forever.
func weakerHold(old *admin.Hold, req admin.HoldRequest, now admin.Moment, ttl time.Duration) string {
	if old == nil {
		return ""
	}

	var losses []string
	if at := cmp.Or(req.At, now.Timestamp); at > max(old.At.Timestamp, 1) {
		losses = append(losses, fmt.Sprintf("will no longer keep the versions between %s and %s",
			command.WallTime(safepoint.Time(old.At.Timestamp)), command.WallTime(safepoint.Time(at))))
	}
	switch {
	case ttl == 0:
	case old.Expires.IsZero():
		losses = append(losses, fmt.Sprintf("will expire in %s instead of never", ttl))
	case now.Time.Add(ttl).Before(old.Expires):
		losses = append(losses, fmt.Sprintf("will expire in %s instead of at %s", ttl, expiry(old)))
	}
	if len(losses) == 0 {
		return ""
	}
	return fmt.Sprintf("barrier %s %s", command.AsTyped(req.Name), strings.Join(losses, ", and "))
}

func gcRelease(con *command.Console, f *clusterFlags) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "release NAME",
		Short: "Remove a GC barrier or a service safe point",
		Args:  cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			warning := fmt.Sprintf("garbage collection will delete the versions that only %s keeps", command.AsTyped(args[0]))
			if err := f.WarnAndConfirm(con, yes, warning, "Release the barrier?"); err != nil {
				return err
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				h, raw, err := api.Release(ctx, args[0])
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() { fmt.Fprintf(con.Out, "released %s\n", holdLine(h)) })
			})
		},
	}
	return command.AddYes(c, &yes)
}
