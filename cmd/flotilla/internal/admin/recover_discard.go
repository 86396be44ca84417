package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func recoverDiscard(con *command.Console, f *clusterFlags) *cobra.Command {
	var store, region uint64
	yes := false
	c := &cobra.Command{
		Use:   "discard --store ID [--region ID [--yes]]",
		Short: "Discard a replica that a store has kept for inspection",
		Long: `Discard a replica that a store keeps because it may hold the only copy of some writes.

If a majority of a region's stores were restored from older copies of their disks, another
replica may hold committed writes that the region has lost. Its store keeps that replica, and
accepts no other replica of the same keys. First check whether you need its data: see
docs/repair/lost-store.md#a-replica-is-kept.

Without --region, the command lists the kept replicas. Without --yes, it changes nothing.`,
		Args: cobra.NoArgs,
	}
	c.Flags().Uint64Var(&store, "store", 0, "ID of the store that keeps the replica")
	c.Flags().Uint64Var(&region, "region", 0, "ID of the replica's region")
	c.Flags().BoolVar(&yes, "yes", false, "discard the replica, and lose the writes that only it holds")
	c.RunE = func(*cobra.Command, []string) error {
		if store == 0 || yes && region == 0 {
			return command.Usage(errors.New("--store is required, and --yes also requires --region"))
		}
		return f.withStore(store, func(ctx context.Context, api *admin.Client) error {
			raw, err := api.Do(ctx, http.MethodGet, "/status", nil, nil)
			if err != nil {
				return err
			}
			kept, err := keptIn(raw, store)
			if err != nil {
				return err
			}
			if region == 0 {
				return con.PrintResult(&f.Format, kept, func() { printKept(con, store, kept) })
			}
			at := slices.IndexFunc(kept, func(r keptReplica) bool { return r.ID == region })
			if at < 0 {
				return command.NotFound(fmt.Sprintf("a replica of region %d that store %d keeps", region, store))
			}
			if !yes {
				return con.PrintResult(&f.Format, kept[at], func() { printDiscard(con, store, kept[at]) })
			}
			if raw, err = api.Do(ctx, http.MethodPost, fmt.Sprintf("/regions/%d/discard", region), nil, nil); err != nil {
				return err
			}
			return con.PrintResult(&f.Format, raw, func() {
				fmt.Fprintf(con.Out, "store %d will discard its replica of region %d, and can then accept a new one\n", store, region)
			})
		})
	}
	return c
}

// keptReplica is a replica that waits for an administrator's decision, as its store reports it.
type keptReplica struct {
	ID      uint64 `json:"id"`
	Peer    uint64 `json:"peer"`
	Applied uint64 `json:"applied"`
	Why     string `json:"quarantined"`
	Kept    bool   `json:"kept"`
}

// keptIn returns the kept replicas in a store's status page. It checks the store's id, because a
// status address that is valid only on the store's machine may reach another store.
func keptIn(status []byte, store uint64) ([]keptReplica, error) {
	var told struct {
		StoreID uint64 `json:"store_id"`
		Regions []keptReplica
	}
	if err := json.Unmarshal(status, &told); err != nil {
		return nil, fmt.Errorf("cannot decode the store's response: %w", err)
	}
	switch told.StoreID {
	case store:
	case 0:
		return nil, command.NotMet(fmt.Sprintf("store %d has not opened its regions yet", store))
	default:
		return nil, command.NotMet(fmt.Sprintf("store %d answers at the status address of store %d: set server.advertise-status-addr on the latter to an address that this machine can reach, "+
			"or run this command on its machine", told.StoreID, store))

	}
	kept := []keptReplica{}
	for _, r := range told.Regions {
		if r.Kept {
			kept = append(kept, r)
		}
	}
	return kept, nil
}

func printKept(con *command.Console, store uint64, kept []keptReplica) {
	if len(kept) == 0 {
		fmt.Fprintf(con.Out, "store %d keeps no replica that needs your decision\n", store)
		return
	}
	t := command.NewTable(con.Out, "region", "peer", "applied", "why")
	for _, r := range kept {
		t.AppendRow(table.Row{r.ID, r.Peer, r.Applied, r.Why})
	}
	t.Render()
}

func printDiscard(con *command.Console, store uint64, r keptReplica) {
	fmt.Fprintf(con.Out, `region %d on store %d: %s

The store would remove this replica with all its rows as soon as the region no longer needs it, and could accept a
new one from the region's leader. WRITES THAT ONLY THIS REPLICA HOLDS WOULD BE LOST.
Nothing was done yet. To discard the replica: flotilla recover discard --store %d --region %d --yes
`, r.ID, store, r.Why, store, r.ID)
}
