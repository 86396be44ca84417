package twophase

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/sim"
)

// The messages between a client and a store.
type (
	Request  = tikvpb.BatchCommandsRequest_Request
	Response = tikvpb.BatchCommandsResponse_Response
)

// Send sends a request over the simulated network, and waits for the response.
type Send func(*Request) (*Response, error)

const (
	usual    = 4 * time.Millisecond   // the longest usual delay of a message
	latest   = time.Second            // the longest delay of a late message
	patience = 400 * time.Millisecond // of a client with one request; longer than a lock lives
)

var errNoAnswer = errors.New("no answer in time")

// process runs Flotilla's client, and is its scheduler and its network.
type process struct {
	*simulation
	number  int
	machine int // that of the client whose place it takes
	tasks   *sim.Tasks
	client  *client.Client
	doomed  bool
	ended   bool
}

func (s *simulation) newProcess(machine int) *process {
	clock := sim.DrawClock(s.world, s.rand)
	p := &process{simulation: s, number: len(s.processes) + 1, machine: machine, tasks: sim.NewTasks(s.world, &clock, s.rand.Uint64())}
	p.client = client.New(p, client.Options{Env: p.tasks, Transport: p, Protocol: client.TwoPhases})
	s.processes = append(s.processes, p)
	p.drawStart()
	return p
}

// end ends the tasks of the process where they wait.
func (p *process) end() {
	p.ended = true
	p.tasks.End()
}

// Call implements driver.Transport. With Options.Meet, the client never learns of a reader's locks.
func (p *process) Call(ctx context.Context, _ uint64, q *Request) (*Response, error) {
	send := func(q *Request) (*Response, error) { return p.send(ctx, q) }
	for removed := new(kvrpcpb.LockInfo); ; {
		a, err := send(q)
		l := readersLock(a)
		if p.Meet == nil || l == nil {
			return a, err
		}
		if l.LockVersion == removed.LockVersion && string(l.Key) == string(removed.Key) {
			p.timeline.Blame(p.lane())
			p.world.Fail("client %d meets the lock of %s on %q again\nrule: Meet reports true only when the lock is gone", p.number, p.name(l.LockVersion), l.Key)
		}
		lock := Lock{Start: l.LockVersion, Primary: string(l.PrimaryLock), TTL: l.LockTtl}
		if gone, err := p.meet(send, string(l.Key), lock); gone && err == nil {
			removed = l
		} else if err := p.tasks.Sleep(ctx, p.upTo(100*time.Millisecond)); err != nil {
			return nil, err
		}
	}
}

// meet calls Meet. A panic takes its stack along, because it loses that when it leaves the task.
func (p *process) meet(send Send, key string, lock Lock) (gone bool, err error) {
	defer func() {
		if p.ended { // the task unwinds
			return
		}
		if why := recover(); why != nil {
			panic(fmt.Sprintf("%v\n%s", why, debug.Stack()))
		}
	}()
	return p.Meet(send, key, lock, p.timestamp())
}

// readersLock returns the first lock in the response to a read, or nil.
func readersLock(a *Response) *kvrpcpb.LockInfo {
	for _, pair := range pairsOf(a) {
		if l := pair.GetError().GetLocked(); l != nil {
			return l
		}
	}
	return a.GetGet().GetError().GetLocked()
}

func pairsOf(a *Response) []*kvrpcpb.KvPair {
	return append(a.GetScan().GetPairs(), a.GetBatchGet().GetPairs()...)
}

// send carries a request to the store, and the first response to any of its copies back.
func (p *process) send(ctx context.Context, q *Request) (*Response, error) {
	data, err := q.Marshal()
	if err != nil {
		return nil, err
	}
	var response *Response
	done := p.tasks.NewEvent()
	end := func(a *Response) {
		if response == nil {
			response = a
			done.Wake()
			p.tasks.Wake()
		}
	}
	request := p.drawRequest(q)
	travel := func(delay time.Duration, remark string) {
		p.world.After(delay, func() {
			lost, remark := p.happens(1), remark
			if lost {
				remark += " [the response is lost]"
			}
			p.draw().Arrive(request)
			a := p.serve(data, remark)
			if arrow := p.drawResponse(a); !lost {
				p.world.After(p.upTo(usual), func() {
					if !p.ended {
						p.draw().Arrive(arrow)
					}
					end(a)
				})
			}
		})
	}
	switch {
	case p.dies(q) && p.rand.IntN(2) == 0: // before the request leaves
	case p.happens(1):
		p.world.Sayf("client %d: %s [the request is lost]", p.number, p.describe(q))
	case p.happens(2):
		travel(p.upTo(latest), " [late]")
	default:
		travel(p.upTo(usual), "")
	}
	if p.happens(15) {
		travel(p.upTo(1+p.upTo(latest)), " [a copy]")
	}
	p.world.After(patience, func() { end(new(Response)) })
	if err := done.Wait(ctx); err != nil {
		return nil, err
	}
	if response.Cmd == nil {
		return nil, errNoAnswer
	}
	return response, nil
}

// dies reports whether the process dies at a request. Most die while they hold locks. Another takes its place.
func (p *process) dies(q *Request) bool {
	if !p.Deaths || p.doomed || !p.happens(4) || q.GetPrewrite() == nil && q.GetCommit() == nil && !p.happens(10) {
		return false
	}
	p.doomed = true
	p.world.After(0, func() {
		p.world.Sayf("client %d dies", p.number)
		p.deaths++
		p.end()
		p.draw().Crash(p.lane())
		p.startClient(p.machine)
	})
	return true
}

// serve lets the store handle one copy of a request.
func (p *process) serve(data []byte, remark string) *Response {
	q := new(Request)
	if err := q.Unmarshal(data); err != nil {
		p.world.Fail("the suite cannot decode a request: %v", err)
	}
	asked := p.describe(q)
	a := p.store.Serve(context.Background(), q)
	p.world.Sayf("client %d: %s: %s%s", p.number, asked, p.describeAnswer(a), remark)
	if err := p.store.audit(p.name); err != nil {
		p.world.Fail("after client %d's %s, %v", p.number, asked, err)
	}
	switch e := errorOf(a); {
	case e.GetAbort() != "":
		p.world.Fail("client %d's %s failed: %s\nrule: a step returns only the errors of its interface, and only as it says; "+
			"a client rolls back only a transaction whose commit was refused or never sent", p.number, asked, e.Abort)
	case e == nil:
		for _, key := range q.GetCommit().GetKeys() {
			if p.store.locks[string(key)].Start == q.GetCommit().StartVersion {
				p.world.Fail("client %d's %s succeeded, and %q is still locked\nrule: a commit replaces the lock of each key", p.number, asked, key)
			}
		}
	}
	p.drawLocks()
	if p.world.Err() != nil {
		p.timeline.Blame(storeLane)
	}
	return a
}

// Timestamp implements driver.Timestamps.
func (p *process) Timestamp(ctx context.Context) (uint64, error) {
	at := p.timestamp()
	return at, p.tasks.Sleep(ctx, p.upTo(usual))
}

// Region implements driver.Locator.
func (p *process) Region(_ context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	r := regionAt(indexOf(key))
	return r, r.Peers[0], nil
}

// RegionBefore implements driver.Locator.
func (p *process) RegionBefore(_ context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	r := regionAt(indexOf(key) - 1)
	return r, r.Peers[0], nil
}

// Store implements driver.Locator. A client with a Transport needs no address.
func (p *process) Store(_ context.Context, id uint64) (*metapb.Store, error) {
	return &metapb.Store{Id: id}, nil
}
