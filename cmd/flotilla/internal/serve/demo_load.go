package serve

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/shop"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// repairAfter is how long a store of demo --load may be down before its replicas are replaced.
const repairAfter = 20 * time.Second

// forLoad returns the options of demo --load. Each of three zones has two stores, so that every
// store has a spare in its zone. The times are short enough to watch a repair.
func forLoad(o embedded.Options) embedded.Options {
	zones := []string{"a", "b", "c"}
	o.Stores = 2 * len(zones)
	o.GCLifeTime = 5 * time.Minute
	o.AdjustStore = func(i int, s *node.Options) {
		s.Config.Server.Labels = map[string]string{"zone": zones[i%len(zones)]}
		s.Config.RaftStore.StoreHeartbeatInterval = 2 * quantity.Second
		s.Config.RaftStore.DownPeerAfter = quantity.Duration(repairAfter / 2)
	}
	o.AdjustScheduler = func(s *server.Options) {
		browseKeys(s)
		s.Config.Replication.LocationLabels = []string{"zone"}
		s.Config.Schedule.MaxStoreDownTime = quantity.Duration(repairAfter)
		s.Config.Schedule.RegionRestTime = 30 * quantity.Second
		s.Config.Schedule.SplitMergeInterval = quantity.Duration(365 * 24 * time.Hour) // the regions are tiny
	}
	return o
}

// prepareLoad writes the keys of the load, and spreads them over regions and stores.
func (d demonstration) prepareLoad(ctx context.Context, con *command.Console, cluster *embedded.Cluster) error {
	c, err := client.Dial(ctx, cluster.Endpoints(), nil, client.Options{RawOnly: d.raw})
	if err != nil {
		return err
	}
	defer c.Close()
	keys, err := shop.New(c, !d.raw).Fill(ctx)
	if err != nil {
		return err
	}
	var starts []string
	for _, key := range shop.RegionStarts() {
		if !d.raw {
			key = mvcc.EncodeKey(key)
		}
		starts = append(starts, hex.EncodeToString(key))
	}
	var plain command.Cluster
	if err := plain.WithAPIAt(cluster.Endpoint(), func(api *admin.Client) error { return splitAndScatter(ctx, api, starts) }); err != nil {
		return err
	}
	con.Printf("%d keys of a small shop are in %d regions after %s\n", keys, len(starts)+1, sinceStart())
	return nil
}

// splitAndScatter makes a region begin at each hexadecimal key, and starts to spread those regions.
func splitAndScatter(ctx context.Context, api *admin.Client, starts []string) error {
	for {
		split, _, err := api.SplitRegions(ctx, starts) // waits some seconds
		if err != nil {
			return err
		}
		if split.Percent == 100 {
			_, _, _ = api.ScatterRegions(ctx, split.Regions) // otherwise balancing spreads them, more slowly
			return nil
		}
		if err := env.Real().Sleep(ctx, 2*time.Millisecond); err != nil {
			return err
		}
	}
}

// startLoad runs the load until ctx ends or stop is called. loaded ends when the load has stopped.
func (d demonstration) startLoad(ctx context.Context, cluster *embedded.Cluster) (loaded context.Context, stop func(), err error) {
	c, err := client.Dial(ctx, cluster.Endpoints(), nil, client.Options{}) // without a log: failures are part of the demo
	if err != nil {
		return nil, nil, err
	}
	ctx, stop = context.WithCancel(ctx)
	loaded, stopped := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer stopped()
		defer c.Close()
		shop.New(c, !d.raw).Run(ctx)
	}()
	return loaded, stop, nil
}
