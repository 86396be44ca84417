package admin

import (
	"context"
	"fmt"
	"net"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func storeCanStop(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := canStopCommand(con, f, "store", checkStore, &cobra.Command{
		Use:   "can-stop ID|ADDRESS",
		Short: "Check that every majority remains without a store",
		Long: `Check that every region keeps a majority if this store stops now. Give its ID or its address, as
flotilla store list shows them. The scheduler asks the other stores. Their replicas count if they
have caught up and reach each other.`,
		Args: cobra.MatchAll(cobra.ExactArgs(1), func(_ *cobra.Command, args []string) error {
			_, notID := command.ParseIDs(args)
			if _, _, notAddress := net.SplitHostPort(args[0]); notID != nil && notAddress != nil {
				return fmt.Errorf("%q is neither an id nor an address of the form host:port", args[0])
			}
			return nil
		}),
	})
	f.Add(c)
	return c
}

func checkStore(ctx context.Context, api *admin.Client, store string) (v canstop.Verdict, err error) {
	id, err := findStore(ctx, api, store)
	if err != nil {
		return v, err
	}

	return checkStoreWith(ctx, api, id, nil)
}

// findStore returns the store with an id or an address. A store may have taken over the address of
// one that is removed or being removed, and then the address means the successor.
func findStore(ctx context.Context, api *admin.Client, store string) (uint64, error) {
	list, _, err := api.Stores(ctx)
	if err != nil {
		return 0, err
	}

	byState := make(map[metapb.StoreState][]uint64)
	for _, s := range list.Stores {
		if m := &s.Store; fmt.Sprint(m.ID) == store || m.Address == store {
			state := metapb.StoreState(m.State)
			byState[state] = append(byState[state], m.ID)
		}
	}

	for _, state := range []metapb.StoreState{metapb.StoreState_Up, metapb.StoreState_Offline, metapb.StoreState_Tombstone} {
		switch ids := byState[state]; {
		case len(ids) == 1:
			return ids[0], nil
		case len(ids) > 1:
			return 0, command.NotMet(fmt.Sprintf("stores %s have the address %s: give an id", commaList(ids), store))
		}
	}
	return 0, command.Advise(command.NotFound("store "+store), "flotilla store list")
}
