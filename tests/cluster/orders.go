package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

// Restless are settings of stores whose regions change all the time: logs are cut
// soon, so that replicas need snapshots, and a replica that hears nobody soon asks
// whether it still belongs to its region.
const Restless = `raft-log-gc-tick-interval = "500ms"
raft-log-gc-threshold = 50
raft-log-gc-count-limit = 1000
stale-peer-after = "3s"`

// Orders asks the scheduler to split, merge and move regions and to hand leaders
// over, one order after the other, as an operator with a grudge would.
type Orders struct {
	cluster *process.Cluster
	layout  Layout
	rand    *rand.Rand
	stores  []uint64 // their ids
	cancel  context.CancelFunc
	running sync.WaitGroup
	given   atomic.Int64

	// Ended is how operators ended: by name and status, how often. It may be read after Stop.
	Ended   map[string]map[string]int
	counted map[string]bool // operators
}

// shownRegion and shownOperator are what the scheduler tells by HTTP.
type shownRegion struct {
	ID     uint64 `json:"id"`
	Start  string `json:"start_key"`
	End    string `json:"end_key"`
	Leader *struct {
		Store uint64 `json:"store_id"`
	} `json:"leader"`
	Peers []struct {
		Store uint64 `json:"store_id"`
	} `json:"peers"`
}

type shownOperator struct {
	Region uint64    `json:"region_id"`
	Name   string    `json:"name"`
	Status string    `json:"status"`
	Began  time.Time `json:"began"`
	End    string    `json:"end_reason"`
}

// A Layout is the shape in which orders keep the regions.
type Layout struct {
	Borders      [][]byte // where regions may split; encoded in a transactional cluster
	Fewest, Most int      // regions
}

// StartOrders gives orders for regions that hold the keys of a Ledger; see [Layout.StartOrders].
func StartOrders(ctx context.Context, c *process.Cluster, seed uint64) (*Orders, error) {
	l := Layout{Fewest: 4, Most: 10}
	for i := range ledgerWriters * 50 {
		l.Borders = append(l.Borders, fmt.Appendf(nil, "ledger/%02d/%03d", i/50, i%50))
	}
	return l.StartOrders(ctx, c, seed)
}

// StartOrders gives orders until Stop. The stores must answer now.
func (l Layout) StartOrders(ctx context.Context, c *process.Cluster, seed uint64) (*Orders, error) {
	o := &Orders{cluster: c, layout: l, rand: rand.New(rand.NewPCG(seed, 3000)), Ended: map[string]map[string]int{}, counted: map[string]bool{}}
	for _, store := range c.Stores {
		status, err := store.StoreStatus(ctx)
		if err != nil {
			return nil, err
		}
		o.stores = append(o.stores, status.StoreID)
	}
	var giving context.Context
	giving, o.cancel = context.WithCancel(context.Background())
	o.running.Go(func() {
		for giving.Err() == nil {
			o.give(giving)
			o.count(giving)
			select {
			case <-time.After(time.Duration(100+o.rand.IntN(300)) * time.Millisecond):
			case <-giving.Done():
			}
		}
	})
	return o, nil
}

// Wait waits until that many orders have been taken by the scheduler.
func (o *Orders) Wait(ctx context.Context, taken int64) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for o.given.Load() < taken {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%d orders of %d were taken: %w", o.given.Load(), taken, ctx.Err())
		}
	}
	return nil
}

// End ends the orders, whatever becomes of those that were given.
func (o *Orders) End() {
	o.cancel()
	o.running.Wait()
}

// Stop ends the orders and waits until none of them is under way any more.
func (o *Orders) Stop(ctx context.Context) error {
	o.End()
	return o.rest(ctx)
}

// rest waits until no operator is under way.
func (o *Orders) rest(ctx context.Context) error {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		var running []shownOperator
		err := o.ask(ctx, http.MethodGet, "operators", nil, &running)
		if err == nil && len(running) == 0 {
			o.count(ctx)
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("still under way after all orders: %+v, %w", running, err)
		}
	}
}

// give gives one order. That it cannot be carried out is no failure: there are
// faults, and earlier orders.
func (o *Orders) give(ctx context.Context) {
	var list struct {
		Regions []shownRegion `json:"regions"`
	}
	if o.ask(ctx, http.MethodGet, "regions?limit=1000", nil, &list) != nil || len(list.Regions) == 0 {
		return
	}
	i := o.rand.IntN(len(list.Regions))
	if order := o.think(list.Regions, i); order != nil && o.ask(ctx, http.MethodPost, "operators", order, nil) == nil {
		o.given.Add(1)
	}
}

// think makes up an order about a region; nil when none comes to mind.
func (o *Orders) think(all []shownRegion, i int) map[string]any {
	r := all[i]
	few, many := len(all) < o.layout.Fewest, len(all) > o.layout.Most
	switch roll := o.rand.IntN(100); {
	case few || (roll < 25 && !many):
		return o.split(r)
	case (roll < 50 || many) && len(all) > 1:
		j := i + 1
		if j == len(all) || (i > 0 && o.rand.IntN(2) == 0) {
			j = i - 1
		}
		return map[string]any{"name": "merge-region", "source_region_id": r.ID, "target_region_id": all[j].ID}
	case roll < 75:
		to := r.Peers[o.rand.IntN(len(r.Peers))].Store
		if r.Leader != nil && r.Leader.Store == to {
			return nil
		}
		return map[string]any{"name": "transfer-leader", "region_id": r.ID, "to_store_id": to}
	default:
		return o.move(r)
	}
}

// ledgerWriters is how many writers a ledger has at least; their keys are where
// regions are split.
const ledgerWriters = 16

// split cuts at one of the layout's borders, if it lies within.
func (o *Orders) split(r shownRegion) map[string]any {
	for range 20 {
		key := fmt.Sprintf("%X", o.layout.Borders[o.rand.IntN(len(o.layout.Borders))])
		if key > r.Start && (r.End == "" || key < r.End) {
			return map[string]any{"name": "split-region", "region_id": r.ID, "policy": "usekey", "keys": []string{key}}
		}
	}
	return nil
}

// move takes a replica to a store that has none.
func (o *Orders) move(r shownRegion) map[string]any {
	from := r.Peers[o.rand.IntN(len(r.Peers))].Store
	to := o.stores[o.rand.IntN(len(o.stores))]
	for _, p := range r.Peers {
		if p.Store == to {
			return nil
		}
	}
	return map[string]any{"name": "transfer-peer", "region_id": r.ID, "from_store_id": from, "to_store_id": to}
}

// count adds up how operators ended.
func (o *Orders) count(ctx context.Context) {
	var records []shownOperator
	if o.ask(ctx, http.MethodGet, "operators/records", nil, &records) != nil {
		return
	}
	for _, r := range records {
		id := fmt.Sprint(r.Region, r.Name, r.Began)
		if o.counted[id] {
			continue
		}
		o.counted[id] = true
		if o.Ended[r.Name] == nil {
			o.Ended[r.Name] = map[string]int{}
		}
		o.Ended[r.Name][r.Status]++
	}
}

// ask speaks with the scheduler's HTTP service.
func (o *Orders) ask(ctx context.Context, method, path string, body, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var text io.Reader
	if body != nil {
		data, err := json.Marshal(body)
		if err != nil {
			return err
		}
		text = bytes.NewReader(data)
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://"+o.cluster.Scheduler.Status+"/pd/api/v1/"+path, text)
	if err != nil {
		return err
	}
	response, err := o.cluster.Scheduler.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // read to the end
	data, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, data)
	case answer == nil:
		return nil
	}
	return json.Unmarshal(data, answer)
}
