package placement_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

var seed = flag.Uint64("seed", 1, "of sizes, places, noise and lost commands")

const (
	step           = 100 * time.Millisecond
	heartbeatSteps = 100 // of a store
	mib            = 1 << 20
)

// world is a scheduler with its stores.
type world struct {
	t      *testing.T
	rand   *rand.Rand
	clock  *env.Virtual
	kv     storage.KV
	config settings.Config
	model  *cluster.Cluster
	c      *coordinator.Coordinator

	steps   int
	due     map[int][]func() // by step
	lastID  uint64
	stores  []*store                   // store i+1
	regions map[uint64]*cluster.Region // as the stores hold them
	order   []uint64                   // of the regions' keys; may include merged ones
	traffic []traffic

	score
}

func newWorld(t *testing.T, labels ...string) *world {
	w := &world{
		t: t, rand: rand.New(rand.NewPCG(*seed, 0)), clock: env.NewVirtual(time.Unix(1_700_000_000, 0), 1), kv: storage.NewMemory(),
		config: settings.Default(), due: make(map[int][]func()), lastID: 1 << 20, regions: make(map[uint64]*cluster.Region),
	}
	w.config.Replication.LocationLabels = labels
	w.reset()
	w.elect()
	return w
}

// elect begins a new term, which knows only what the last one has stored.
func (w *world) elect() {
	if w.model != nil {
		ended, end := context.WithCancel(w.t.Context())
		end()
		w.model.Run(ended)
	}
	quiet := slog.New(slog.DiscardHandler)
	var err error
	w.model, err = cluster.Load(w.t.Context(), cluster.Options{ID: 7, MaxReplicas: 3, KV: w.kv, Issued: func(uint64) bool { return true }, Env: w.clock, Logger: quiet})
	require.NoError(w.t, err)
	w.c, err = coordinator.Open(w.t.Context(), coordinator.Options{
		Cluster: w.model, KV: w.kv, Config: w.config, Env: w.clock, Logger: quiet, Send: w.send,
		NewID: func(context.Context) (uint64, error) { return w.newID(), nil },
		Ended: func(o operator.Record) { w.ended(o, w.regions[o.Region], w.clock.Now()) },
	})
	require.NoError(w.t, err)
}

func (w *world) newID() uint64 {
	w.lastID++
	return w.lastID
}

// addStores starts a store in each zone.
func (w *world) addStores(zones ...string) {
	for _, zone := range zones {
		s := &store{id: uint64(len(w.stores) + 1), zone: zone, capacity: 1 << 42, counts: make(map[uint64]*pdpb.PeerStat)}
		w.stores = append(w.stores, s)
		require.NoError(w.t, w.model.PutStore(w.t.Context(), s.meta()))
	}
}

func (w *world) store(id uint64) *store { return w.stores[id-1] }

// fill creates regions of 64 to 256 MiB. place returns the stores of one, the leader's first.
func (w *world) fill(n int, place func(i int) []uint64) {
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
			require.NoError(w.t, w.model.Bootstrap(w.t.Context(), w.store(r.Leader.StoreId).meta(), first))
		}
		w.order = append(w.order, r.ID())
		w.become(r)
	}
}

// on places every region on the same stores.
func on(stores ...uint64) func(int) []uint64 { return func(int) []uint64 { return stores } }

// anywhere places a region on three random stores whose ids differ modulo 3.
func (w *world) anywhere(int) (stores []uint64) {
	for _, zone := range w.rand.Perm(3) {
		stores = append(stores, uint64(1+zone+3*w.rand.IntN((len(w.stores)+2-zone)/3)))
	}
	return stores
}

// zones returns n zones, which cycle through a, b and c.
func zones(n int) []string { return slices.Repeat([]string{"a", "b", "c"}, n/3+1)[:n] }

func (w *world) after(d time.Duration, f func()) {
	at := w.steps + 1 + int(d/step)
	w.due[at] = append(w.due[at], f)
}

func (w *world) pass(d time.Duration) {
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
		// Leaving out the steps after which nothing has happened saves most of the time.
		if w.steps%10 == 0 || changed {
			w.c.Step(w.t.Context())
		}
	}
}

// until lets time pass until a condition holds, and returns how long that took.
func (w *world) until(most time.Duration, what string, holds func() bool) time.Duration {
	w.t.Helper()
	began := w.clock.Now()
	for !holds() {
		require.Less(w.t, w.clock.Now().Sub(began), most, "waiting for %s: %s", what, w)
		w.pass(time.Second)
	}
	return w.clock.Now().Sub(began)
}

// settle lets time pass until no operator has run for longer than a region rests, so that a scheduler
// which only waits to undo a move has shown it.
func (w *world) settle(most time.Duration) {
	w.t.Helper()
	quiet, began := w.config.Schedule.RegionRestTime.Std()+time.Minute, w.clock.Now()
	w.until(most+quiet, "the last operator", func() bool {
		return w.clock.Now().Sub(began) >= quiet && w.clock.Now().Sub(w.last) >= quiet && len(w.c.Running()) == 0
	})
	w.t.Log(w)
}

func (w *world) change(edit func(*settings.Changes) error) {
	w.t.Helper()
	require.NoError(w.t, w.c.Change(w.t.Context(), edit))
}

// says returns the verdicts of a scheduler's last turn.
func (w *world) says(scheduler string) (text string) {
	for _, v := range w.c.Turn(scheduler) {
		text += v.Text + "\n"
	}
	return text
}
