package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

func storeRemove(con *command.Console) *cobra.Command {
	f, wait, yes := &clusterFlags{}, false, false
	c := &cobra.Command{
		Use:   "remove ID|ADDRESS",
		Short: "Drain a store and remove it permanently",
		Long: `Move a store's replicas to other stores, and then remove the store permanently.

A store that is up must keep running until it is removed. See docs/run/scale.md.

A store that has lost its disk need not return if its regions have a majority without it,
because its replicas are rebuilt from the others. A new store with an empty directory may then
start at the same address. See docs/repair/lost-store.md.`,
		Args: cobra.ExactArgs(1),
	}
	c.RunE = func(_ *cobra.Command, args []string) error {
		id, err := f.storeID(args[0])
		if err != nil {
			return err
		}
		if !yes {
			if err := confirmStoreRemoval(con, f, id); err != nil {
				return err
			}
		}

		var raw json.RawMessage
		var s *admin.Store
		err = f.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
			s, raw, err = api.RemoveStore(ctx, id)
			return err
		})
		if err != nil {
			return err
		}
		if !wait {
			return con.PrintResult(&f.Format, raw, func() { printRemoval(con.Out, s, time.Now()) })
		}
		f.WaitLong(c, drainTimeout)
		return f.WithScheduler(func(ctx context.Context, c *scheduler.Client) error {
			printRemoval(con.Err, s, time.Now())
			raw, err := followDrain(ctx, con, s, func(ctx context.Context) (*admin.Store, json.RawMessage, error) { return f.pollStore(ctx, c, id) })
			if err != nil {
				return err
			}
			return con.PrintResult(&f.Format, raw, func() { fmt.Fprintf(con.Out, "store %d is removed: its process can be stopped\n", id) })
		})
	}
	f.Add(c)
	c.Flags().BoolVar(&wait, "wait", false, "wait until the store is removed, and report progress")
	return command.AddYes(c, &yes)
}

// confirmStoreRemoval shows which store an id names, because every cluster has the same small ids.
func confirmStoreRemoval(con *command.Console, f *clusterFlags, id uint64) error {
	var s *admin.Store
	err := f.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
		s, _, err = api.Store(ctx, id)
		return err
	})
	if command.ExitCode(err) == command.ExitNotFound {
		return nil // the removal reports that, or first that the caller is no administrator
	} else if err != nil {
		return err
	}

	begun := s.Leaving != nil || s.Store.StateName == "Tombstone"
	warning := fmt.Sprintf("store %d at %s will lose its %s, and can then never return",
		id, s.Store.Address, command.Count(s.Status.RegionCount, "replica"))
	return f.WarnAndConfirm(con, begun, warning, "Remove the store?")
}

// storeID returns the id of the store that an argument names by its id, or by its address.
// A host with a dot in it needs no port.
func (f *clusterFlags) storeID(arg string) (uint64, error) {
	ids, err := command.ParseIDs([]string{arg})
	if strings.ContainsAny(arg, ".:") {
		ids, err = f.storesAt(arg)
	}
	if err != nil {
		return 0, err
	}
	if len(ids) != 1 {
		why := fmt.Sprintf("%d stores have the address %s: give the store's id", len(ids), arg)
		return 0, command.Advise(command.NotMet(why), "flotilla store list")
	}
	return ids[0], nil
}

// storesAt includes removed stores, so that repeating a removal does not remove the successor.
func (f *clusterFlags) storesAt(address string) (ids []uint64, err error) {
	err = f.WithAPI(func(ctx context.Context, api *admin.Client) error {
		list, _, err := api.Stores(ctx)
		if err != nil {
			return err
		}
		for _, s := range list.Stores {
			host := hosts.NameOf(s.Store.Address) // empty for a store that has not registered
			if strings.EqualFold(s.Store.Address, address) || strings.EqualFold(host, address) {
				ids = append(ids, s.Store.ID)
			}
		}
		return nil
	})
	return ids, err
}

// printRemoval prints the next steps of a removal, with advice for the user.
func printRemoval(w io.Writer, s *admin.Store, now time.Time) {
	id := s.Store.ID
	if s.Status.RegionCount == 0 {
		fmt.Fprintf(w, "store %d holds nothing and is removed now: its process can be stopped\n", id)
		return
	}
	fmt.Fprintln(w, removalProgress(s))
	switch {
	case s.Leaving != nil && s.Leaving.Off:
		fmt.Fprintln(w, "To move the replicas, run flotilla config set schedule.enable-replica-checker=true.")
	case storeHealth(s, now) != stateUp && s.Leaving != nil && s.Leaving.Stuck > 0:
		fmt.Fprintf(w, "Last heartbeat: %s. Keep its disk, and restart it if at all possible: %s may need it, and cannot be moved without it (flotilla status).\n",
			lastHeard(s, now), command.Count(s.Leaving.Stuck, "region"))
	case storeHealth(s, now) != stateUp:
		fmt.Fprintf(w, "Last heartbeat: %s. The store need not come back: its replicas are rebuilt on other stores, a few at a time on each.\n", lastHeard(s, now))
		fmt.Fprintf(w, "To replace it, start a store in an empty directory, also at the same address (%s).\n", s.Store.Address)
	default:
		fmt.Fprintf(w, "It must keep running until it is removed: the others copy its %s, a few replicas at a time to each.\n", s.Status.UsedSize)
	}
	fmt.Fprintf(w, "flotilla store list shows the progress; flotilla store keep %d cancels the removal.\n", id)
}

func storeKeep(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "keep ID",
		Short: "Cancel the removal of a store",
		Long:  `Cancel the removal of a store. Balancing then moves replicas back to it.`,
		Args:  cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			id, err := command.ParseIDs(args)
			if err != nil {
				return err
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				_, raw, err := api.KeepStore(ctx, id[0])
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() { fmt.Fprintf(con.Out, "store %d stays\n", id[0]) })
			})
		},
	}
	f.Add(c)
	return c
}

// storeForget returns the command remove-tombstone, named as in pd-ctl.
func storeForget(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "remove-tombstone",
		Short: "Delete the records of removed stores",
		Long: `Delete the records of removed (tombstone) stores, so that flotilla store list --removed no
longer shows them. The scheduler still rejects their IDs.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				done, raw, err := api.RemoveTombstones(ctx)
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() {
					if len(done.Forgotten) == 0 {
						fmt.Fprintln(con.Out, "no store was forgotten")
					} else {
						fmt.Fprintf(con.Out, "forgotten: stores %s\n", commaList(done.Forgotten))
					}
					if len(done.StillNamed) > 0 {
						fmt.Fprintf(con.Out, "still listed, because regions have replicas there: stores %s\n", commaList(done.StillNamed))
					}
				})
			})
		},
	}
	f.Add(c)
	return c
}
