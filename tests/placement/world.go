package placement

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/schedulers"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const (
	step           = 100 * time.Millisecond
	heartbeatSteps = 100 // of a store
	mib            = 1 << 20
)

// Options configures a World.
type Options struct {
	Seed       uint64 // of sizes, places, noise and lost commands
	Config     settings.Config
	Schedulers []schedulers.Scheduler // nil means the product's
}

// World is a scheduler with its stores. Time passes only in Pass.
type World struct {
	t          testing.TB
	rand       *rand.Rand
	clock      *env.Virtual
	kv         storage.KV
	config     settings.Config
	schedulers []schedulers.Scheduler
	model      *cluster.Cluster
	c          *coordinator.Coordinator

	steps   int
	due     map[int][]func() // by step
	lastID  uint64
	stores  []*store                   // store i+1
	regions map[uint64]*cluster.Region // as the stores hold them
	order   []uint64                   // of the regions' keys; may include merged ones
	traffic []traffic
	watch   func(*cluster.Region) // sees every state of every region; may be nil

	score
}

// New returns a world without stores.
func New(t testing.TB, o Options) *World {
	w := &World{
		t: t, rand: rand.New(rand.NewPCG(o.Seed, 0)), clock: env.NewVirtual(time.Unix(1_700_000_000, 0), 1), kv: storage.NewMemory(),
		config: o.Config, schedulers: o.Schedulers, due: make(map[int][]func()), lastID: 1 << 20, regions: make(map[uint64]*cluster.Region),
	}
	w.Reset()
	w.elect()
	return w
}

func (w *World) must(err error) {
	if err != nil {
		w.t.Helper()
		w.t.Fatal(err)
	}
}

// elect begins a new term, which knows only what the last one has stored.
func (w *World) elect() {
	if w.model != nil {
		ended, end := context.WithCancel(w.t.Context())
		end()
		w.model.Run(ended)
	}
	quiet := slog.New(slog.DiscardHandler)
	var err error
	w.model, err = cluster.Load(w.t.Context(), cluster.Options{ID: 7, MaxReplicas: 3, KV: w.kv, Issued: func(uint64) bool { return true }, Env: w.clock, Logger: quiet})
	w.must(err)
	w.c, err = coordinator.Open(w.t.Context(), coordinator.Options{
		Cluster: w.model, KV: w.kv, Config: w.config, Env: w.clock, Logger: quiet, Send: w.send, Schedulers: w.schedulers,
		NewID: func(context.Context) (uint64, error) { return w.newID(), nil },
		Ended: func(o operator.Record) { w.ended(o, w.regions[o.Region], w.clock.Now()) },
	})
	w.must(err)
}

func (w *World) newID() uint64 {
	w.lastID++
	return w.lastID
}

// AddStores starts a store in each zone. Store ids count from 1.
func (w *World) AddStores(zones ...string) { w.addStores(false, zones) }

func (w *World) addStores(staged bool, zones []string) {
	for _, zone := range zones {
		s := &store{id: uint64(len(w.stores) + 1), zone: zone, staged: staged, capacity: 1 << 42, counts: make(map[uint64]*pdpb.PeerStat)}
		w.stores = append(w.stores, s)
		w.must(w.model.PutStore(w.t.Context(), s.meta()))
	}
}

func (w *World) store(id uint64) *store { return w.stores[id-1] }

// Fill creates regions of 64 to 256 MiB. place returns the stores of one, the leader's first.
func (w *World) Fill(n int, place func(i int) []uint64) {
	key := func(i int) []byte {
		if i == 0 || i == n {
			return nil
		}
		return fmt.Appendf(nil, "%08d", i)
	}
	for i := range n {
		r := &cluster.Region{Term: 6, ApproximateSize: uint64(64*mib + w.rand.IntN(192*mib)), ApproximateKeys: 1000, Meta: &metapb.Region{
			Id: w.newID(), StartKey: key(i), EndKey: key(i + 1), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2},
		}}
		for _, s := range place(i) {
			r.Meta.Peers = append(r.Meta.Peers, &metapb.Peer{Id: w.newID(), StoreId: s})
		}
		r.Leader = r.Meta.Peers[0]
		if i == 0 {
			first := &metapb.Region{Id: r.ID(), Peers: r.Meta.Peers, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
			w.must(w.model.Bootstrap(w.t.Context(), w.store(r.Leader.StoreId).meta(), first))
		}
		w.order = append(w.order, r.ID())
		w.become(r)
	}
}

// Around returns the store at an index and the next two, in a ring of stores.
func Around(i, stores int) []uint64 {
	return []uint64{uint64(i%stores + 1), uint64((i+1)%stores + 1), uint64((i+2)%stores + 1)}
}

// zones returns n zones, which cycle through a, b and c.
func zones(n int) []string { return slices.Repeat([]string{"a", "b", "c"}, n/3+1)[:n] }

func (w *World) after(d time.Duration, f func()) {
	at := w.steps + 1 + int(d/step)
	w.due[at] = append(w.due[at], f)
}

// Pass lets time pass.
func (w *World) Pass(d time.Duration) {
	for range d / step {
		w.steps++
		w.clock.Advance(step)
		for _, f := range w.due[w.steps] {
			f()
		}
		changed := len(w.due[w.steps]) > 0
		delete(w.due, w.steps)
		if w.steps%10 == 0 {
			w.serve()
		}
		for i, s := range w.stores {
			if (w.steps+37*i)%heartbeatSteps == 0 && !s.dead {
				w.heartbeat(s)
			}
		}
		if w.steps%10 == 0 {
			w.c.Planner().Step(w.t.Context())
		}
		// Leaving out the steps after which nothing has happened saves most of the time.
		if w.steps%10 == 0 || changed {
			w.c.Step(w.t.Context())
		}
	}
}

// Idle returns for how long no operator has run, at most the time since the score began.
func (w *World) Idle() time.Duration {
	if len(w.c.Running()) > 0 {
		return 0
	}
	return w.clock.Now().Sub(w.last)
}
