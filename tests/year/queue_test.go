//go:build linux

package year

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// The queue uses the gateways' own API, with the requests of docs/build/recipes.md. Its register is
// the number of the last job.
type queue struct {
	*site
	counter      *counter
	worker       *pulse
	web          *http.Client
	gateways     atomic.Pointer[[]string]
	renewals     atomic.Int64 // of the lock, since the start
	writers, all *crew
}

func newQueue(s *site, p *pulses) *queue {
	return &queue{site: s, counter: newCounter(s.t, p, "the queue"), worker: p.add("the queue", "the worker")}
}

func (q *queue) useGateways() {
	gateways := q.endpoints("queue")
	q.gateways.Store(&gateways)
}

func (q *queue) start() {
	q.useGateways()
	q.web = &http.Client{Transport: &http.Transport{TLSClientConfig: q.certificate("queue")}}
	q.writers, q.all = newCrew(q.t), newCrew(q.t)

	q.await("the queue has its counter", func() error {
		_, err := q.caller(0).txn(q.t.Context(), "", `{"op": "increment", "key": "last", "delta": 0}`)
		return err
	})
	first, err := q.caller(0).txn(q.t.Context(), "", `{"op": "get", "key": "last"}`)
	require.NoError(q.t, err)
	q.counter.seen.Store(first.number(0))

	watcher := &jobWatcher{caller: q.caller(0), position: first.Position}
	q.all.repeat("the queue's watch", 50*time.Millisecond, watcher.watch)
	worker := &jobWorker{caller: q.caller(1)}
	q.all.repeat("the queue's worker", 150*time.Millisecond, worker.work)
	holder := &lockHolder{caller: q.caller(2), value: rand.Text()}
	q.all.repeat("the queue's lock", 100*time.Millisecond, attempt(holder.hold))
	q.counter.count(q.writers, q.caller(2))
}

// stop requires that each job was finished once, also those whose first claim had to expire.
func (q *queue) stop() {
	q.writers.stop()
	q.counter.awaitEvents()
	q.await("all jobs are finished", func() error {
		o, err := q.caller(0).txn(q.t.Context(), "", `{"op": "get", "key": "last"}, {"op": "get", "key": "finished"}`)
		if err == nil && o.number(0) != o.number(1) {
			return fmt.Errorf("%d of %d are", o.number(1), o.number(0))
		}
		return err
	})
	wait.Until(q.t, "the queue has its lock", func() bool { return q.renewals.Swap(0) > 0 })
	q.all.stop()
}

// A caller stays with a gateway until a request fails.
type caller struct {
	*queue
	gateway int
}

func (q *queue) caller(gateway int) *caller { return &caller{queue: q, gateway: gateway} }

func (c *caller) open(ctx context.Context, method, path, body string) (*http.Response, error) {
	gateways := *c.gateways.Load()
	request, err := http.NewRequestWithContext(ctx, method, gateways[c.gateway%len(gateways)]+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Flotilla-Keyspace", "queue")
	return c.web.Do(request)
}

// outcome is the response to a transaction or a scan.
type outcome struct {
	Succeeded bool
	Position  string
	Results   []struct{ Value string }
	Pairs     []struct{ Key string }
}

// number returns 0 for a key that does not exist.
func (o outcome) number(result int) int64 {
	n, _ := strconv.ParseInt(o.Results[result].Value, 10, 64)
	return n
}

func (c *caller) call(ctx context.Context, method, path, body string) (o outcome, err error) {
	err = attempt(func(ctx context.Context) error {
		response, err := c.open(ctx, method, path, body)
		if err != nil {
			return err
		}
		text, err := bodyOf(response)
		if err != nil {
			return err
		}
		return json.Unmarshal(text, &o)
	})(ctx)
	if err != nil {
		c.gateway++
	}
	return o, err
}

func (c *caller) txn(ctx context.Context, conditions, operations string) (outcome, error) {
	return c.call(ctx, http.MethodPost, "/v1/txn", fmt.Sprintf(`{"conditions": [%s], "success": [%s]}`, conditions, operations))
}

func (c *caller) read(ctx context.Context) (int64, error) {
	o, err := c.txn(ctx, "", `{"op": "get", "key": "last"}`)
	if err != nil {
		return 0, err
	}
	return o.number(0), nil
}

func (c *caller) advance(ctx context.Context, from int64) error {
	o, err := c.txn(ctx, fmt.Sprintf(`{"key": "last", "value": "%d"}`, from),
		fmt.Sprintf(`{"op": "increment", "key": "last"}, {"op": "put", "key": "job/%012d", "value": "work"}`, from+1))
	if err == nil && !o.Succeeded {
		return errors.New("another job has this number")
	}
	return err
}
