package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	pageCPUGoal = 0.02
	lightRate   = 20 // gets per second, of one region
)

// measurePage compares a cluster of idle regions without and with an open page. It then reads one of
// the regions, and checks that the heat map shows it.
func measurePage(binary string, regions int, settle time.Duration) (err error) {
	dir, err := os.MkdirTemp("", "flotilla-figures-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	dev, err := process.StartDev(ctx, binary, dir, 3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dev.Stop(time.Minute)) }()
	if err := dev.StopBalancing(ctx); err != nil { // a transfer wakes its region
		return err
	}
	var keys [][]byte
	for i := 1; i < regions; i++ {
		keys = append(keys, fmt.Appendf(nil, "region-%06d", i))
	}
	if err := split(ctx, dev.Ready.Scheduler, keys); err != nil {
		return err
	}
	_, closed, err := usage(dev, 4*settle, 2*settle)
	if err != nil {
		return err
	}
	api := admin.NewClient("http://"+dev.Ready.Scheduler, network.HTTPClient(nil).Do)
	var open float64
	var page errgroup.Group
	page.Go(func() error { return showPage(ctx, api, 2*settle) })
	page.Go(func() (err error) { _, open, err = usage(dev, 0, 2*settle); return err })
	if err := page.Wait(); err != nil {
		return err
	}
	shown, err := heatOfLightLoad(ctx, dev.Ready.Scheduler, api, keys[len(keys)*2/3])
	if err != nil {
		return err
	}
	t := newTable(fmt.Sprintf("with %d idle regions x 3", regions), "goal", "measured")
	t.AppendRow([]any{"CPU without a page", "", fmt.Sprintf("%.2f %% of a core", 100*closed)})
	t.AppendRow([]any{"what a page adds", fmt.Sprintf("%.0f %% of a core", 100*pageCPUGoal), fmt.Sprintf("%.2f %% of a core", 100*(open-closed))})
	t.AppendRow([]any{"gets a second in one region's own row", lightRate, shown})
	t.Render()
	return missedGoal(open-closed > pageCPUGoal || shown < 0.9*lightRate || shown > 1.1*lightRate)
}

// showPage makes the requests of an open page for some time.
func showPage(ctx context.Context, api *admin.Client, length time.Duration) error {
	for second := range int(length.Seconds()) {
		routes := []string{"figures", "findings", "history", "heat"}
		if second%10 != 0 {
			routes = routes[:2]
		}
		next := time.After(time.Second)
		for _, route := range routes {
			if _, err := api.Do(ctx, http.MethodGet, "/pd/api/v1/flotilla/"+route, nil, nil); err != nil {
				return err
			}
		}
		<-next
	}
	return nil
}

// heatOfLightLoad reads the first key of a region for more than two steps. It returns the newest rate
// in that region's own row of the whole map.
func heatOfLightLoad(ctx context.Context, scheduler string, api *admin.Client, key []byte) (float64, error) {
	kv, err := client.Dial(ctx, []string{scheduler}, nil, client.Options{})
	if err != nil {
		return 0, err
	}
	defer kv.Close()
	tick := time.Tick(time.Second / lightRate)
	for range 25 * lightRate {
		<-tick
		if _, _, err := kv.Get(ctx, key); err != nil {
			return 0, err
		}
	}
	heat, _, err := api.Heat(ctx, admin.HeatQuery{})
	if err != nil {
		return 0, err
	}
	row := slices.IndexFunc(heat.Rows, func(r admin.HeatRow) bool { return r.Regions == 1 && r.Start == fmt.Sprintf("%X", key) })
	newest := heat.Columns[len(heat.Columns)-1]
	if row < 0 || newest == nil {
		return 0, errors.New("the heat map does not show the region that was read")
	}
	return newest[row], nil
}
