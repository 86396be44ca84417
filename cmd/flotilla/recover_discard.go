package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

func (a *app) recoverDiscard(f *regionFlags) *cobra.Command {
	var store, region uint64
	yes := false
	c := &cobra.Command{
		Use:   "discard --store ID [--region ID [--yes]]",
		Short: "Give up a replica that a store keeps because it may hold the only copy of writes",
		Long: `Give up a replica that a store keeps because it may hold the only copy of writes.

When a majority of a region's stores came back from older copies of their disks, the
replica that was spared has committed writes which the region has forgotten. Its store
keeps it, and takes no other replica of these keys. Look first whether something in it is
wanted: "A replica is kept" in docs/operating.md says how.

Without --region the replicas are listed that the store keeps. Without --yes nothing is done.`,
		Args: cobra.NoArgs,
	}
	c.Flags().Uint64Var(&store, "store", 0, "the store that keeps it")
	c.Flags().Uint64Var(&region, "region", 0, "the region that it is of")
	c.Flags().BoolVar(&yes, "yes", false, "give it up, with all writes that only it has")
	c.RunE = func(*cobra.Command, []string) error {
		if store == 0 || yes && region == 0 {
			return &usageError{errors.New("give --store, and with --yes the --region")}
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
				return a.printAnswer(f, kept, func() { a.printKept(store, kept) })
			}
			at := slices.IndexFunc(kept, func(r keptReplica) bool { return r.ID == region })
			if at < 0 {
				return &notFound{fmt.Sprintf("a replica of region %d that store %d keeps", region, store)}
			}
			if !yes {
				return a.printAnswer(f, kept[at], func() { a.printDiscard(store, kept[at]) })
			}
			if raw, err = api.Do(ctx, http.MethodPost, fmt.Sprintf("/regions/%d/discard", region), nil, nil); err != nil {
				return err
			}
			return a.printAnswer(f, raw, func() {
				fmt.Fprintf(a.out, "store %d gives up its replica of region %d, and may take a new one\n", store, region)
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
		return nil, fmt.Errorf("the store's answer is not understood: %w", err)
	}
	switch told.StoreID {
	case store:
	case 0:
		return nil, &notMet{fmt.Sprintf("store %d has not opened its regions yet", store)}
	default:
		return nil, &notMet{fmt.Sprintf("store %d answers at the status address of store %d: set server.advertise-status-addr there to what this machine can reach, "+
			"or run this command on its machine", told.StoreID, store)}
	}
	kept := []keptReplica{}
	for _, r := range told.Regions {
		if r.Kept {
			kept = append(kept, r)
		}
	}
	return kept, nil
}

func (a *app) printKept(store uint64, kept []keptReplica) {
	if len(kept) == 0 {
		fmt.Fprintf(a.out, "store %d keeps no replica for you to decide about\n", store)
		return
	}
	t := newTable(a.out, "region", "peer", "applied", "why")
	for _, r := range kept {
		t.AppendRow(table.Row{r.ID, r.Peer, r.Applied, r.Why})
	}
	t.Render()
}

func (a *app) printDiscard(store uint64, r keptReplica) {
	fmt.Fprintf(a.out, `region %d on store %d: %s

The store would remove this replica with all its rows as soon as the region does without it, and could take a
new one from the region's leader. WRITES THAT ONLY THIS REPLICA HAS ARE LOST THEN.
Nothing was done yet. To give it up: flotilla recover discard --store %d --region %d --yes
`, r.ID, store, r.Why, store, r.ID)
}

// withStore calls do with a client of a store's status port.
func (f *clusterFlags) withStore(id uint64, do func(context.Context, *admin.Client) error) error {
	return f.withScheduler(func(ctx context.Context, s *scheduler.Client) error {
		stores, err := s.GetAllStores(ctx)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(stores, func(m *metapb.Store) bool { return m.Id == id })
		if at < 0 {
			return &notFound{fmt.Sprintf("store %d", id)}
		}
		if stores[at].StatusAddress == "" {
			return &notMet{fmt.Sprintf("store %d has no status address (server.status-addr)", id)}
		}
		return f.withAPIAt(stores[at].StatusAddress, func(api *admin.Client) error { return do(ctx, api) })
	})
}
