package main

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/measure"
)

const latencyRun = 3 * time.Second

// offering is what became of the requests of one run.
type offering struct {
	latencies []time.Duration // of those that began in the run
	served    int             // those that succeeded in the run
	rejection error           // the first that a store did not admit
	failure   error           // the first other error
}

// p99 is in milliseconds.
func (o *offering) p99() float64 {
	return 1000 * measure.Percentile(o.latencies, 99).Seconds()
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
