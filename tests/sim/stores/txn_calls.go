package stores

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/sim"
)

// Clients reach every machine, also one that is cut off from the others: that is where a stale
// leader can do harm. Their requests and responses are lost, repeated and delayed, some for
// longer than a lock lives.

var (
	errGone     = errors.New("the store is gone")
	errNoAnswer = errors.New("no answer in time")
)

// call is a task's wait for a store or for the scheduler.
type call struct {
	tasks    *sim.Tasks
	machine  int
	request  []byte
	done     env.Event
	ended    bool
	response []byte
	err      error
}

// end gives the call its result, unless it has one.
func (k *call) end(response []byte, err error) {
	if !k.ended {
		k.ended, k.response, k.err = true, response, err
		k.done.Wake()
		k.tasks.Wake()
	}
}

// wait returns the call's error. It gives up after the run's patience.
func (t *transactions) wait(ctx context.Context, k *call) error {
	t.world.After(t.options.patience, func() {
		if !k.ended {
			k.end(nil, errNoAnswer)
		}
	})
	if err := k.done.Wait(ctx); err != nil {
		k.ended = true
		return err
	}
	return k.err
}

// callStore sends a request to a machine, and returns its response.
func (t *transactions) callStore(ctx context.Context, tasks *sim.Tasks, machine int, request *tikvpb.BatchCommandsRequest_Request) (*tikvpb.BatchCommandsResponse_Response, error) {
	data, err := request.Marshal()
	if err != nil {
		return nil, err
	}
	t.world.NoteBytes(data)
	k := &call{tasks: tasks, machine: machine, request: data, done: tasks.NewEvent()}
	t.carry(func() { t.arrive(k) })
	if t.happens(t.options.repeatPerMille) {
		t.ledger.OnRepeat(request)
		t.cluster.tally.Counts[sim.RepeatedRequests]++
		t.travel(t.upTo(t.options.repeatDelay), func() { t.arrive(k) })
	}
	if err := t.wait(ctx, k); err != nil {
		if t.rand.IntN(2) == 0 { // the connection breaks, and the store notices
			t.after(func() { t.onService(machine, func(s *service) { s.abandon(k) }) })
		}
		return nil, err
	}
	response := new(tikvpb.BatchCommandsResponse_Response)
	return response, response.Unmarshal(k.response)
}

func (t *transactions) arrive(k *call) {
	if t.cluster.running[k.machine] == nil {
		t.after(func() { k.end(nil, errGone) })
		return
	}
	t.onService(k.machine, func(s *service) { s.serve(k) })
}

// onService calls f in the process of a machine, if one runs.
func (t *transactions) onService(machine int, f func(*service)) {
	t.cluster.Machine(machine).Do(func() { f(t.cluster.running[machine].service) })
}

// answer sends a response to its client.
func (t *transactions) answer(k *call, response *tikvpb.BatchCommandsResponse_Response) {
	data, err := response.Marshal()
	if err != nil {
		t.world.Fail("machine %d: %v", k.machine, err)
		return
	}
	t.world.NoteBytes(data)
	t.carry(func() { k.end(data, nil) })
}

// carry lets a message arrive as the weather permits.
func (t *transactions) carry(arrive func()) {
	if d, arrives := t.delay(); arrives {
		t.travel(d, arrive)
	}
}

// delay draws the fate of a message.
func (t *transactions) delay() (d time.Duration, arrives bool) {
	switch w := &t.weather; {
	case t.happens(w.LossPerMille / 4): // a loss costs a client much more time than it costs Raft
		return 0, false
	case t.happens(w.TailPerMille):
		return t.upTo(w.TailDelay), true
	}
	return t.usualDelay(), true
}

func (t *transactions) usualDelay() time.Duration {
	return t.weather.MinDelay + t.upTo(t.weather.MaxDelay/4)
}

// after calls f after the usual delay of a message.
func (t *transactions) after(f func()) { t.travel(t.usualDelay(), f) }

func (t *transactions) travel(d time.Duration, arrive func()) {
	t.underWay++
	t.world.After(d, func() {
		t.underWay--
		arrive()
	})
}

// happens draws whether a fault happens. None does while the cluster comes to rest.
func (t *transactions) happens(perMille int) bool {
	return !t.cluster.resting && t.rand.IntN(1000) < perMille
}

func (t *transactions) upTo(d time.Duration) time.Duration {
	return time.Duration(t.rand.Int64N(int64(d) + 1))
}
