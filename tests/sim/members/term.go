package members

import (
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/id"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/scheduler/tso"
	"github.com/flotillakv/flotilla/tests/sim"
)

// Term is one leadership of one member. Methods of its parts that wait must run inside Call.
type Term struct {
	Cluster     *cluster.Cluster // nil until the term serves
	Coordinator *coordinator.Coordinator

	group      *Group
	process    *process
	leadership *election.Leadership
	resign     context.CancelFunc
	ids        *id.Allocator
	allocating env.Mutex // a task must not wait for the allocator's own lock
	oracle     *tso.Oracle

	loaded time.Time
	shown  []*cluster.Region     // the model when it was last checked
	began  map[uint64]*beginning // of operators, by region
}

// lead serves one term.
func (p *process) lead(ctx context.Context, l *election.Leadership) error {
	g := p.member.group
	ctx, resign := context.WithCancel(ctx)
	defer resign()
	t := &Term{group: g, process: p, leadership: l, resign: resign, allocating: env.NewMutex(p), began: map[uint64]*beginning{}}
	g.terms = slices.DeleteFunc(g.terms, func(old *Term) bool { return old.process == p })
	g.terms = append(g.terms, t)
	if err := t.load(ctx); err != nil {
		return err
	}
	g.World.Sayf("member %d serves", p.member.id)
	g.Tally.Counts[sim.Terms]++
	t.checkModel()
	done := p.NewEvent()
	p.Go(func() {
		defer done.Wake()
		t.Coordinator.Run(ctx)
	})
	t.Cluster.Run(ctx)
	err := done.Wait(context.Background())
	t.releaseTimestamps()
	g.terms = slices.DeleteFunc(g.terms, func(old *Term) bool { return old == t })
	return err
}

// releaseTimestamps lowers the bound of timestamps, as a server does at the end of a term.
func (t *Term) releaseTimestamps() {
	ctx, cancel := env.WithTimeout(context.Background(), t.process, 500*time.Millisecond)
	defer cancel()
	_ = t.oracle.Release(ctx, storage.Guarded(connection{t.process, t}, t.leadership.Guard())) // the higher bound is safe
}

func (t *Term) load(ctx context.Context) (err error) {
	g, p := t.group, t.process
	kv, log := storage.Guarded(connection{p, t}, t.leadership.Guard()), g.Logger.With("member", p.member.id)
	if t.ids, err = id.New(ctx, kv); err != nil {
		return err
	}
	t.oracle, err = tso.New(ctx, tso.Options{KV: kv, Valid: t.leadership.Valid, Window: g.Window, Env: wallClock{p}, Logger: log})
	if err != nil {
		return err
	}
	model, err := cluster.Load(ctx, cluster.Options{ID: 7, MaxReplicas: Replicas, KV: kv, Issued: t.ids.Issued, Env: p, Logger: log})
	if err != nil {
		return err
	}
	t.Coordinator, err = coordinator.Open(ctx, coordinator.Options{
		Cluster: model, KV: kv, Config: g.Settings, NewID: func(ctx context.Context) (uint64, error) { return t.AllocIDs(ctx, 1) },
		Send: t.send, Ended: t.checkOperator, Env: p, Logger: log,
	})
	if err == nil {
		t.Cluster, t.loaded = model, p.Now()
	}
	return err
}

// Member returns the number of the term's member, from 1.
func (t *Term) Member() int { return t.process.member.id }

// Valid reports whether the term would accept a request now.
func (t *Term) Valid() bool { return t.process.member.process == t.process && t.leadership.Valid() }

// Responds reports whether the term is valid and its process is not paused.
func (t *Term) Responds() bool { return t.Valid() && !t.process.Paused() }

var errNotLeader = errors.New("the member does not lead")

// request is a call that a process has not answered yet.
type request struct{ then func(error) }

// Call sends a request to the term's member, which runs handle if the term is still valid. then
// receives the result once the member is done with the request or has died.
func (t *Term) Call(handle func(context.Context) error, then func(error)) {
	g, p, r := t.group, t.process, &request{then}
	g.World.After(g.latency(), func() {
		if p.member.process != p {
			then(errNotLeader)
			return
		}
		p.open = append(p.open, r)
		p.Start(func() {
			err := errNotLeader
			if t.Valid() {
				err = handle(context.Background())
			}
			p.open = slices.DeleteFunc(p.open, func(other *request) bool { return other == r })
			g.World.After(g.latency(), func() { then(err) })
		})
	})
}

// Sleep lets a request's handler wait.
func (t *Term) Sleep(d time.Duration) { _ = t.process.Sleep(context.Background(), d) } // that context never ends

// RegionHeartbeat handles a leader's report. A rejected report is no error of the connection.
func (t *Term) RegionHeartbeat(r *pdpb.RegionHeartbeatRequest) {
	err := t.Cluster.RegionHeartbeat(r)
	t.checkModel()
	if err == nil {
		t.Coordinator.Observe(r.Region.Id)
	}
}

// StoreHeartbeat handles a store's report.
func (t *Term) StoreHeartbeat(stats *pdpb.StoreStats) error {
	_, err := t.Cluster.StoreHeartbeat(stats)
	if err == nil {
		t.Coordinator.ObserveStore(stats)
	}
	return err
}

// AllocIDs allocates consecutive ids and returns the first.
func (t *Term) AllocIDs(ctx context.Context, count uint32) (uint64, error) {
	t.allocating.Lock()
	defer t.allocating.Unlock()
	first, err := t.ids.Alloc(ctx, count)
	if err == nil && !t.group.ids.add(first, first+uint64(count)-1) {
		t.fail("%d ids from %d include one that was allocated before", count, first)
	}
	return first, err
}

func (t *Term) send(command *pdpb.RegionHeartbeatResponse) {
	t.noteOperator(command.RegionId)
	t.group.Send(t, command)
}

func (t *Term) fail(format string, args ...any) {
	t.group.World.Fail("member %d: "+format, append([]any{t.Member()}, args...)...)
}
