package stores

import (
	"context"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/dialect"
	"github.com/flotillakv/flotilla/tests/sim/ledger"
)

// txnProcess is a process that runs the product's client, on a clock of its own. It is the
// client's Locator and Transport.
type txnProcess struct {
	*transactions
	ledger.Client
	clock   sim.Clock
	tasks   *sim.Tasks
	client  *kv.Client
	dialect dialect.Dialect
	pauses  int

	undisturbed bool // the process neither dies nor pauses
}

func (t *transactions) newProcess() *txnProcess {
	p := &txnProcess{transactions: t, clock: sim.DrawClock(t.world, t.rand)}
	p.tasks = sim.NewTasks(t.world, &p.clock, t.rand.Uint64())
	p.tasks.Paused = func() bool { return p.pauses > 0 }
	if t.deadlines != nil {
		t.deadlines.AddClient(p.tasks)
	}
	p.dialect = t.options.dialects[t.rand.IntN(len(t.options.dialects))]
	p.client = kv.New(p, kv.Options{
		Env: p.tasks, Transport: p, Budget: t.options.budget, Protocol: p.dialect.Protocol, Zone: zoneOf(len(t.processes)),
		Logger: t.ledger.Logger(),
	})
	t.processes = append(t.processes, p)
	return p
}

// startClient starts a process whose tasks share a client and run transactions until the
// cluster comes to rest.
func (t *transactions) startClient() {
	p := t.newProcess()
	for range t.options.tasks {
		number, r := t.numbers, rand.New(rand.NewPCG(t.rand.Uint64(), 0))
		t.numbers++
		p.tasks.Start(func() {
			for !t.cluster.resting {
				p.step(number, r)
			}
		})
	}
}

// step runs one transaction. Some have a deadline that may end it anywhere.
func (p *txnProcess) step(number int, r *rand.Rand) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	_ = p.tasks.Sleep(ctx, p.upTo(2*p.cluster.options.think)) // ctx is not done
	if p.happens(p.options.hurryPerMille) {
		p.world.After(p.upTo(p.upTo(200*time.Millisecond)), func() {
			cancel()
			p.tasks.Wake()
		})
	}
	var err error
	if p.deadlines != nil {
		err = p.deadlines.Step(ctx, p.client, p.tasks)
	} else {
		err = p.workload.Step(ctx, p.client, number, r)
	}
	if p.world.Traced() {
		p.world.Sayf("client %d: %v", number, err)
	}
	p.requireNoRefusal("a client", err)
	if kv.IsOutcomeUnknown(err) {
		p.cluster.tally.Counts[sim.UnknownTransactions]++
		if p.options.settles {
			_ = p.workload.Settle(ledger.Settling(), p.client) // the outcome stays unknown
		}
	}
}

// requireNoRefusal fails the run if a request was refused for another reason than its age.
func (t *transactions) requireNoRefusal(who string, err error) {
	if errors.As(err, new(*kv.Refused)) && !errors.Is(err, kv.ErrTooOld) {
		t.world.Fail("%s: %v", who, err)
	}
}

// disturbClients kills or pauses a client now and then. It waits for a client that sends a
// lock, a prewrite or a commit, because only then does a client hold locks.
func (t *transactions) disturbClients() {
	if t.options.clientGap == 0 {
		return
	}
	t.world.After(t.upTo(2*t.options.clientGap), func() {
		if t.cluster.resting {
			return
		}
		t.ambushed = true
		t.disturbClients()
	})
}

// disturb kills the process and starts another, or pauses it.
func (p *txnProcess) disturb() {
	switch {
	case p.Dead || p.cluster.resting:
	case p.rand.IntN(2) == 0:
		p.world.Sayf("a client dies")
		p.cluster.tally.Counts[sim.DeadClients]++
		p.Dead = true
		p.tasks.End()
		p.startClient()
	default:
		p.pauses++
		p.world.After(p.upTo(8*time.Second), func() {
			p.pauses--
			p.tasks.Wake()
		})
	}
}

// Call implements driver.Transport.
func (p *txnProcess) Call(ctx context.Context, store uint64, r *tikvpb.BatchCommandsRequest_Request) (*tikvpb.BatchCommandsResponse_Response, error) {
	prewrite, lock := r.GetPrewrite(), r.GetPessimisticLock()
	p.dialect.Translate(r)
	p.ledger.OnRequest(ctx, &p.Client, r)
	if prewrite != nil {
		p.beforePrewrite(ctx, int(store), prewrite)
		p.readOnFollower(ctx, prewrite)
		p.holdBack(ctx, prewrite)
	}
	if p.ambushed && !p.undisturbed && (prewrite != nil || lock != nil || r.GetCommit() != nil) && p.rand.IntN(2) == 0 {
		p.ambushed = false
		p.world.After(p.upTo(10*time.Millisecond), p.disturb)
	}
	if p.deadlines != nil && r.GetCommit() != nil {
		p.deadlines.DelayCommit(ctx, p.tasks)
	}
	if lock != nil {
		return p.lock(ctx, int(store), r)
	}
	a, err := p.callStore(ctx, p.tasks, int(store), r)
	if a.GetPrewrite() != nil && a.GetPrewrite().RegionError == nil {
		p.afterPrewrite(ctx, int(store), prewrite)
	}
	return a, err
}

// lock sends a request for pessimistic locks. Now and then the client holds them for a while, so
// that others wait, and rarely for so long that it needs heartbeats.
func (p *txnProcess) lock(ctx context.Context, store int, r *tikvpb.BatchCommandsRequest_Request) (a *tikvpb.BatchCommandsResponse_Response, err error) {
	a, err = p.dialect.Lock(r, func() (uint64, error) { return p.timestamp(ctx, p.tasks, 0) },
		func() (*tikvpb.BatchCommandsResponse_Response, error) { return p.callStore(ctx, p.tasks, store, r) })
	if err != nil {
		p.ledger.Excuse(r.GetPessimisticLock().StartVersion) // the request may still take its lock
	}
	if got := a.GetPessimisticLock(); got != nil && got.RegionError == nil && len(got.Errors) == 0 && p.happens(p.options.dawdlePerMille) {
		switch roll := p.rand.IntN(50); {
		case roll == 0:
			_ = p.tasks.Sleep(ctx, p.upTo(5*time.Second)) // the client notices if ctx is done
		case roll < 3:
			p.loseLock(ctx, store, r)
		default:
			_ = p.tasks.Sleep(ctx, p.upTo(p.options.dawdle))
		}
	}
	return a, err
}

// Timestamp implements driver.Timestamps.
func (p *txnProcess) Timestamp(ctx context.Context) (uint64, error) {
	if err := p.awaitCalm(ctx); err != nil {
		return 0, err
	}
	return p.timestamp(ctx, p.tasks, 0)
}

// Region implements driver.Locator.
func (p *txnProcess) Region(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return p.locate(ctx, func() *knownRegion { return p.cluster.scheduler.find(key) })
}

// RegionBefore implements driver.Locator.
func (p *txnProcess) RegionBefore(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return p.locate(ctx, func() *knownRegion {
		s := p.cluster.scheduler
		if next := s.find(key); next != nil {
			for _, k := range s.sorted() {
				if adjacent(k.region, next.region) {
					return k
				}
			}
		}
		return nil
	})
}

func (p *txnProcess) locate(ctx context.Context, find func() *knownRegion) (*metapb.Region, *metapb.Peer, error) {
	k, err := ask(ctx, p.transactions, p.tasks, 0, func() (*knownRegion, error) {
		if k := find(); k != nil {
			return k, nil
		}
		return nil, errors.New("the scheduler knows no such region")
	})
	if err != nil {
		return nil, nil, err
	}
	return k.region, k.leader, nil
}

// Store implements driver.Locator. A client with a Transport needs no address, only the zone.
func (p *txnProcess) Store(_ context.Context, id uint64) (*metapb.Store, error) {
	return &metapb.Store{Id: id, Labels: []*metapb.StoreLabel{{Key: "zone", Value: zoneOf(int(id))}}}, nil
}

func zoneOf(n int) string { return "zone" + strconv.Itoa(n%3) }
