package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// The goal of quotas: an application's p99 beside a flood, against its p99 alone.
const (
	neighbourGoal = 2

	steadyRate     = 1000 // requests a second of the application
	neighbourQuota = 200  // requests a second on each store
	floodFactor    = 10
	floodLead      = 1500 * time.Millisecond // in which the flood uses up its burst and fills the queues
	latencyRun     = 3 * time.Second
)

// neighbour measures a steady application, in turns alone and beside a keyspace that is flooded.
func (t *trial) neighbour(ctx context.Context) error {
	c, err := t.start(ctx, false)
	if err != nil {
		return err
	}
	steady, err := t.install(ctx, c, "steady", true)
	if err != nil {
		return err
	}
	noisy, err := t.install(ctx, c, "noisy", true)
	if err != nil {
		return err
	}
	if _, _, err := keyspaceadmin.New(c.Admin()).SetQuota(ctx, "noisy", keyspaceadmin.QuotaRequest{Requests: new(uint64(neighbourQuota))}); err != nil {
		return err
	}
	// Retries would add to the rate that is offered.
	if noisy.kv, err = t.dial(ctx, c, client.Options{Keyspace: "noisy", Budget: time.Nanosecond}); err != nil {
		return err
	}
	quota := neighbourQuota * len(c.Stores)
	var p99 [2][]float64
	var offered, admitted []float64
	for range t.pairs + 1 {
		alone := steady.offer(ctx, steadyRate, 0)
		flooded := make(chan *offering, 1)
		go func() { flooded <- noisy.offer(ctx, floodFactor*quota, floodLead) }()
		beside, flood := steady.offer(ctx, steadyRate, floodLead), <-flooded
		if err := errors.Join(alone.failure, alone.rejection, beside.failure, beside.rejection, flood.failure); err != nil {
			return err
		}
		p99[0], p99[1] = append(p99[0], alone.p99()), append(p99[1], beside.p99())
		offered = append(offered, float64(len(flood.latencies))/latencyRun.Seconds())
		admitted = append(admitted, float64(flood.served)/latencyRun.Seconds())
	}
	ratio, alone, beside := ofPairs(p99)
	sent, served := spreadOf(offered[1:]), spreadOf(admitted[1:])
	table := newTable(fmt.Sprintf("%d requests a second beside a flood", steadyRate), "goal", "measured")
	table.AppendRow([]any{"p99 alone, ms", "", alone})
	table.AppendRow([]any{"p99 beside the flood, ms", "", beside})
	table.AppendRow([]any{"ratio", neighbourGoal, ratio})
	table.AppendRow([]any{"flood offered, requests a second", floodFactor * quota, sent})
	table.AppendRow([]any{"flood admitted, requests a second", quota, served})
	table.Render()
	share := served.median / float64(quota)
	return missedGoal(ratio.median > neighbourGoal || sent.median < 0.95*float64(floodFactor*quota) || share < 0.9 || share > 1.1)
}

// offering is what became of the requests of one run.
type offering struct {
	latencies []time.Duration // of those that began in the run
	served    int             // those that succeeded in the run
	rejection error           // the first that a store did not admit
	failure   error           // the first other error
}

// p99 is in milliseconds.
func (o *offering) p99() float64 {
	slices.Sort(o.latencies)
	return 1000 * o.latencies[len(o.latencies)*99/100].Seconds()
}

// offer sends gets and puts in turns at a fixed rate, whether or not earlier ones are answered. The
// run begins after the lead, and offer returns when all requests have ended.
func (a *application) offer(ctx context.Context, rate int, lead time.Duration) *offering {
	var mu sync.Mutex
	var requests sync.WaitGroup
	o, begin := new(offering), time.Now()
	inRun := func(at time.Duration) bool { return lead <= at && at < lead+latencyRun }
	for n := 0; time.Since(begin) < lead+latencyRun; n++ {
		time.Sleep(time.Duration(n)*time.Second/time.Duration(rate) - time.Since(begin))
		sent, request := time.Since(begin), a.get
		if n%2 == 1 {
			request = a.put
		}
		requests.Go(func() {
			err := request(ctx, n/2)
			ended := time.Since(begin)
			mu.Lock()
			defer mu.Unlock()
			if inRun(sent) {
				o.latencies = append(o.latencies, ended-sent)
			}
			switch {
			case errors.As(err, new(*client.Unavailable)):
				o.rejection = cmp.Or(o.rejection, err)
			case err != nil:
				o.failure = cmp.Or(o.failure, err)
			case inRun(ended):
				o.served++
			}
		})
	}
	requests.Wait()
	if len(o.latencies) == 0 {
		o.failure = errors.New("the machine was too busy to send a request")
	}
	return o
}
