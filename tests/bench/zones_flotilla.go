package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// zoneNames begins with the client's zone.
var zoneNames = []string{"a", "b", "c"}

// zonedFlotilla has a store and a scheduler in each zone.
type zonedFlotilla struct {
	plan      plan
	engine    string
	preferred bool // leader-zones names the client's zone
	cluster   *process.Cluster
	client    *client.Client
}

func (z *zonedFlotilla) title() string {
	if z.preferred {
		return engineNames[z.engine]
	}
	return engineNames[z.engine] + ", no preference"
}

func (z *zonedFlotilla) served() side {
	return transactions{flotilla: &flotilla{cluster: z.cluster, client: z.client}}
}

func (z *zonedFlotilla) start(ctx context.Context) (err error) {
	z.cluster, err = process.StartCluster(ctx, process.ClusterOptions{
		Binary: z.plan.binary, Dir: filepath.Join(z.plan.dir, fmt.Sprintf("%s-%t", z.engine, z.preferred)),
		Engine: z.engine, Env: []string{noLoadSplits}, Still: !z.preferred,
		Stores: len(zoneNames), Schedulers: len(zoneNames), Zones: zoneNames, StoreJunctions: true,
	})
	if err != nil {
		return err
	}
	if err := z.cluster.Split(ctx, z.plan.borders("txn", z.plan.regions[0])...); err != nil {
		return err
	}

	if err := z.placeLeaders(ctx); err != nil {
		return fmt.Errorf("%s: place the leaders: %w", z.title(), err)
	}
	if err := process.Poll(ctx, 200*time.Millisecond, func() error { return z.checkLeaders(ctx) }); err != nil {
		return fmt.Errorf("%s: %w", z.title(), err)
	}

	if z.client, err = client.Dial(ctx, z.cluster.Endpoints(), nil, client.Options{}); err != nil {
		return err
	}
	return z.plan.load("put", 0).fillInBulk(ctx, z.served().(transactions))
}

// placeLeaders leaves the work to the scheduler if there is a preference.
func (z *zonedFlotilla) placeLeaders(ctx context.Context) error {
	api := z.cluster.Admin()
	if z.preferred {
		_, err := api.ChangeSettings(ctx, map[string]any{"leader-zones": zoneNames[0]})
		return err
	}

	if err := z.cluster.SpreadLeaders(ctx, z.plan.regions[0]); err != nil {
		return err
	}
	_, err := api.TransferLeader(ctx, z.schedulerLeader())
	return err
}

// schedulerLeader returns the member that must lead. Without a preference, two of three elections
// end in another zone than the client's.
func (z *zonedFlotilla) schedulerLeader() string {
	if z.preferred {
		return z.cluster.Members[0].Name
	}
	return z.cluster.Members[1].Name
}

func (z *zonedFlotilla) checkLeaders(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	members, _, err := z.cluster.Admin().Members(ctx)
	if err != nil {
		return err
	}
	if members.Leader == nil || members.Leader.Name != z.schedulerLeader() {
		return fmt.Errorf("%s does not lead the schedulers", z.schedulerLeader())
	}

	status, err := z.cluster.Stores[0].StoreStatus(ctx)
	if err != nil {
		return err
	}
	want := z.plan.regions[0]
	if !z.preferred {
		want /= len(zoneNames)
	}
	if got := leaders(status); got < want || got > want+1 {
		return fmt.Errorf("the client's zone leads %d regions instead of %d", got, want)
	}
	return nil
}

func (z *zonedFlotilla) delay(ctx context.Context, roundTrip time.Duration) (probed, error) {
	z.cluster.DelayZones(roundTrip, zoneNames[0])

	url := func(store int) string { return "http://" + z.cluster.Stores[store].AdvertisedStatus() + "/readyz" }
	return probeZones(ctx, url(0), url(1))
}

func (z *zonedFlotilla) close() error {
	if z.client != nil {
		z.client.Close()
	}
	if z.cluster == nil {
		return nil
	}
	return z.cluster.Kill()
}
