package kubeload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	leaseInterval, nodeInterval = 10 * time.Second, 5 * time.Minute
	countInterval, listInterval = time.Minute, time.Second

	nodesPerPodAndSecond = 50
	writesPerPod         = 8
	eventsPerPod         = 5
	podStep              = 2 * time.Second

	// warmUp is the time after which the first pods have begun, so that the rates are steady.
	warmUp = 4 * podStep

	// catchUpTime is how long after the last write its events may arrive, before they count as a backlog.
	catchUpTime = 2 * time.Second
)

// ErrBacklog is wrapped by the errors that show work which a server has put off.
var ErrBacklog = errors.New("a backlog has grown")

// run is the state of a Cluster from Start on.
type run struct {
	ctx      context.Context // ends with the first failure
	abort    context.CancelCauseFunc
	stopping context.Context // ends when no further request is due
	stop     context.CancelFunc
	requests sync.WaitGroup

	writes, events, gets latencies
	repeated             atomic.Int64
}

// Result has the latencies since Start has returned.
type Result struct {
	Writes, Events, Gets Latencies
	Repeated             int64 // requests that have failed, and were sent again
}

func (c *Cluster) podRate() float64 { return float64(c.o.Nodes) / nodesPerPodAndSecond }

// Rates returns how many writes are due in a second, and how many events with a latency they cause.
func (c *Cluster) Rates() (writes, events float64) {
	writes = float64(c.o.Nodes)*(1/leaseInterval.Seconds()+1/nodeInterval.Seconds()) + c.podRate()*(writesPerPod+eventsPerPod)
	return writes, Servers * (writes - c.podRate()) // a deletion does not say when it was due
}

// Start begins the load, which ends with ctx at the latest. It returns when the rates are steady.
func (c *Cluster) Start(ctx context.Context) error {
	c.ctx, c.abort = context.WithCancelCause(ctx)
	c.stopping, c.stop = context.WithCancel(c.ctx)
	if err := c.fillEvents(ctx); err != nil {
		return err
	}
	for _, s := range c.servers {
		if err := s.startWatching(c.acknowledged); err != nil {
			return err
		}
	}

	for _, s := range c.servers {
		c.startReads(s)
	}
	for i := range c.nodes {
		c.every(leaseInterval, func(due time.Time) error { return c.put(c.leases[i], due) })
		c.every(nodeInterval, func(due time.Time) error { return c.put(c.nodes[i], due) })
	}
	c.atRandom(c.podRate(), c.beginPod)
	c.atRandom(c.podRate(), c.endPod)
	c.atRandom(c.podRate()*eventsPerPod, c.addEvent)

	_ = env.Real().Sleep(c.ctx, warmUp) // or the load has failed
	c.takeResult()
	return context.Cause(c.ctx)
}

// Context ends when the load fails, and then has the reason as its cause.
func (c *Cluster) Context() context.Context { return c.ctx }

// Slow returns how many writes and events have reached Options.Limit so far.
func (c *Cluster) Slow() (writes, events int64) { return c.writes.slow.Load(), c.events.slow.Load() }

// Stop waits for the requests in progress and their events. It returns the latencies also with an error.
func (c *Cluster) Stop() (Result, error) {
	c.stop()
	c.requests.Wait()
	waiting, cancel := context.WithTimeout(c.ctx, catchUpTime+c.o.Patience)
	defer cancel()
	var err error
	_ = process.Poll(waiting, 10*time.Millisecond, func() error { err = c.checkCaches(); return err })
	if err == nil {
		err = c.checkExpiry(c.ctx)
	}
	return c.takeResult(), cmp.Or(context.Cause(c.ctx), err)
}

func (c *Cluster) takeResult() Result {
	return Result{c.writes.take(), c.events.take(), c.gets.take(), c.repeated.Swap(0)}
}

// await reports whether a request is still wanted when it is due.
func (c *Cluster) await(due time.Time) bool {
	return env.Real().Sleep(c.stopping, time.Until(due)) == nil && c.stopping.Err() == nil
}

// background runs some requests, whose error ends the load.
func (c *Cluster) background(requests func() error) {
	c.requests.Go(func() {
		if err := requests(); err != nil {
			c.abort(err)
		}
	})
}

// every repeats a request from a random moment on. It skips none, however late they are.
func (c *Cluster) every(interval time.Duration, request func(due time.Time) error) {
	c.background(func() (err error) {
		for due := time.Now().Add(rand.N(interval)); err == nil && c.await(due); due = due.Add(interval) {
			err = request(due)
		}
		return err
	})
}

// atRandom starts requests that are independent of each other, at an average rate a second.
func (c *Cluster) atRandom(rate float64, requests func(due time.Time) error) {
	c.requests.Go(func() {
		for next := time.Now(); c.await(next); next = next.Add(time.Duration(rand.ExpFloat64() / rate * float64(time.Second))) {
			due := next
			c.background(func() error { return requests(due) })
		}
	})
}

func (c *Cluster) startReads(s *apiServer) {
	count := func(from *clientv3.Client, prefix string) {
		c.every(countInterval, func(time.Time) error {
			_, err := c.count(c.ctx, from, prefix)
			return err
		})
	}
	for r := range busyResources {
		count(s.clients[r], prefixes[r])
	}
	for i := range quietResources {
		count(s.clients[busyResources], quietPrefix(i))
	}
	c.every(listInterval, func(time.Time) error {
		if _, err := c.revision(c.ctx, s.clients[pods]); err != nil {
			return err
		}
		_ = s.clients[pods].RequestProgress(c.ctx) // a restart ends its stream, and the watches report real failures
		return nil
	})
}

// beginPod creates a pod, binds it to a node, and reports its status three times.
func (c *Cluster) beginPod(due time.Time) error {
	pod := c.newObject(pods)
	if done, err := c.advance(pod, due, c.update, c.update, c.putStatus, c.putStatus, c.putStatus); !done {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idlePods = append(c.idlePods, pod)
	return nil
}

// endPod marks a random pod for deletion, reports its last status, and deletes it.
func (c *Cluster) endPod(due time.Time) error {
	c.mu.Lock()
	last := len(c.idlePods) - 1
	if last < 0 {
		c.mu.Unlock()
		return fmt.Errorf("%w: no pod is left that could end", ErrBacklog)
	}
	i := rand.N(last + 1)
	pod := c.idlePods[i]
	c.idlePods[i], c.idlePods = c.idlePods[last], c.idlePods[:last]
	c.mu.Unlock()

	_, err := c.advance(pod, due, c.update, c.putStatus, c.remove)
	return err
}

// advance takes some steps of a pod's life, unless the load stops first.
func (c *Cluster) advance(pod *object, due time.Time, steps ...func(*object, time.Time) error) (done bool, _ error) {
	for _, step := range steps {
		if !c.await(due) {
			return false, nil
		}
		if err := step(pod, due); err != nil {
			return false, err
		}
		due = due.Add(podStep)
	}
	return true, nil
}

func (c *Cluster) update(pod *object, due time.Time) error { return c.put(pod, due) }

// putStatus reads the pod first, as a kubelet does. The latency of the write includes that of the get.
func (c *Cluster) putStatus(pod *object, due time.Time) error {
	if err := c.get(pod, due); err != nil {
		return err
	}
	return c.put(pod, due)
}

func (c *Cluster) addEvent(due time.Time) error {
	lease, err := c.leaseForEvent(c.ctx)
	if err != nil {
		return err
	}
	return c.put(c.newObject(events), due, clientv3.WithLease(lease))
}
