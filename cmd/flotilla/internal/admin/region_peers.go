package admin

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func regionAddPeer(con *command.Console, f *clusterFlags) *cobra.Command {
	return regionVerb(con, f, &operatorFlags{}, "add-peer", &cobra.Command{
		Use:   "add-peer ID STORE",
		Short: "Add a replica of a region on a store",
		Long: `Add a replica of a region on a store.

If the region then has more replicas than replication.max-replicas, the scheduler removes
another one.`,
	})
}

func regionRemovePeer(con *command.Console, f *clusterFlags) *cobra.Command {
	w := &operatorFlags{}
	c := regionVerb(con, f, w, "remove-peer", &cobra.Command{
		Use:   "remove-peer ID STORE",
		Short: "Remove a replica of a region from a store",
		Long: `Remove a replica of a region from a store.

If the region then has fewer replicas than replication.max-replicas, the scheduler adds another
one.`,
	})
	w.addYes(c)
	return c
}

// confirmRemoval warns before a region is left with one replica, and asks an interactive user to
// confirm. Scripts continue, even if they run at a terminal.
func confirmRemoval(con *command.Console, f *clusterFlags, region, store uint64) error {
	r, err := f.fetchRegion(region)
	if err != nil {
		return err
	}
	var left []uint64
	votes := false
	for _, p := range r.Peers {
		switch {
		case p.RoleName != "Voter":
		case p.StoreID == store:
			votes = true
		default:
			left = append(left, p.StoreID)
		}
	}
	if !votes || len(left) != 1 {
		return nil
	}
	fmt.Fprintf(con.Err, "flotilla: region %d will be left with 1 replica, on store %d: until it has another, losing that disk loses its data\n", region, left[0])
	if !f.Confirm(con, "Remove the replica?") {
		return command.NotMet(fmt.Sprintf("region %d: nothing was done", region))
	}
	return nil
}

func (f *clusterFlags) fetchRegion(id uint64) (r *admin.Region, err error) {
	err = f.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
		r, _, err = api.Region(ctx, id)
		return err
	})
	return r, err
}

func regionMovePeer(con *command.Console, f *clusterFlags) *cobra.Command {
	return regionVerb(con, f, &operatorFlags{}, "transfer-peer", &cobra.Command{
		Use:   "move-peer ID FROM TO",
		Short: "Move a replica of a region from one store to another",
	})
}

// regionVerb completes c as a command that starts the named operator. Its arguments are IDs, and
// the first one is the region's.
func regionVerb(con *command.Console, f *clusterFlags, w *operatorFlags, operator string, c *cobra.Command) *cobra.Command {
	c.Args = cobra.ExactArgs(strings.Count(c.Use, " "))
	c.RunE = func(_ *cobra.Command, args []string) error {
		id, err := command.ParseIDs(args)
		if err != nil {
			return err
		}
		return operate(con, f, *w, id[0], operatorRequest(operator, id))
	}
	w.add(c)
	return c
}
