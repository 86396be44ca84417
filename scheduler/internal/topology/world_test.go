package topology

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/operator/operatortest"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// world is a scheduler's real model, coordinator and feed, with imagined stores and a clock that
// only tests move.
type world struct {
	t      testing.TB
	rand   *rand.Rand
	now    time.Time
	limits limits
	kv     *storage.Memory

	lastID   uint64
	stores   []uint64
	regions  []*cluster.Region // as their leaders know them, by key
	commands []*pdpb.RegionHeartbeatResponse
	plan     int

	// The present term.
	feed  *Feed
	model *cluster.Cluster
	coord *coordinator.Coordinator
	end   context.CancelFunc
}

func (w *world) Now() time.Time   { return w.now }
func (w *world) Go(f func())      { go f() }
func (w *world) Rand() *rand.Rand { return w.rand }

func (w *world) Sleep(ctx context.Context, d time.Duration) error { return env.Real().Sleep(ctx, d) }

// newWorld returns a world of four stores and one region.
func newWorld(t testing.TB, seed uint64, l limits) *world {
	w := &world{t: t, rand: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1_800_000_000, 0), limits: l, kv: storage.NewMemory()}
	w.lead(w.now)
	for range 4 {
		w.addStore()
	}
	first := &cluster.Region{Meta: &metapb.Region{Id: w.newID(), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}}
	for _, store := range w.stores[:3] {
		first.Meta.Peers = append(first.Meta.Peers, &metapb.Peer{Id: w.newID(), StoreId: store})
	}
	first.Leader, w.regions = first.Meta.Peers[0], []*cluster.Region{first}
	return w
}

func (w *world) bootstrap() *world {
	require.NoError(w.t, w.model.Bootstrap(w.t.Context(), w.descriptor(w.stores[0]), w.regions[0].Meta))
	return w
}

// lead begins a term, wired as in scheduler/server/term.go.
func (w *world) lead(wallClock time.Time) {
	ctx, end := context.WithCancel(w.t.Context())
	log := slog.New(slog.DiscardHandler)
	var err error
	w.end = end
	w.feed, err = open(ctx, Options{KV: w.kv, Valid: func() bool { return true }, Began: wallClock, Env: w, Logger: log}, w.limits)
	require.NoError(w.t, err)
	w.model, err = cluster.Load(ctx, cluster.Options{
		ID: 7, MaxReplicas: 3, KV: w.kv, Issued: func(uint64) bool { return true }, Observer: w.feed.Observer(), Env: w, Logger: log,
	})
	require.NoError(w.t, err)
	w.feed.Attach(w.model)
	w.coord, err = coordinator.Open(ctx, coordinator.Options{
		Cluster: w.model, KV: w.kv, Config: settings.Default(), NewID: func(context.Context) (uint64, error) { return w.newID(), nil },
		Send:            func(c *pdpb.RegionHeartbeatResponse) { w.commands = append(w.commands, c) },
		OperatorChanged: w.feed.OperatorChanged, SettingsChanged: w.feed.SettingsChanged, Env: w, Logger: log,
	})
	require.NoError(w.t, err)
	w.feed.PlanChanged(w.plan)
}

// failOver begins another term, whose wall clock is up to an hour off. Half of the leaders end
// without having saved their regions.
func (w *world) failOver() {
	w.end()
	if w.rand.IntN(2) == 0 {
		w.model.Run(w.feed.term)
	}
	w.lead(w.now.Add(time.Duration(w.rand.IntN(121)-60) * time.Minute))
}

func (w *world) newID() uint64 {
	w.lastID++
	return w.lastID
}

func (w *world) descriptor(store uint64) *metapb.Store {
	return &metapb.Store{Id: store, Address: fmt.Sprintf("store-%d:%d", store, 20160+w.rand.IntN(2))}
}

func (w *world) addStore() {
	w.stores = append(w.stores, w.newID())
	require.NoError(w.t, w.model.PutStore(w.t.Context(), w.descriptor(w.lastID)))
}

func pick[T any](w *world, from []T) T { return from[w.rand.IntN(len(from))] }

// report sends a region's heartbeat, which the scheduler may reject.
func (w *world) report(r *cluster.Region) {
	err := w.model.RegionHeartbeat(&pdpb.RegionHeartbeatRequest{
		Region: r.Meta, Leader: r.Leader, DownPeers: r.DownPeers, PendingPeers: r.PendingPeers,
		ApproximateSize: 64<<20 + w.rand.Uint64N(1<<20), BytesWritten: w.rand.Uint64N(1000),
	})
	if err == nil {
		w.coord.Observe(r.ID())
	}
}

// edit changes a region, and usually reports it.
func (w *world) edit(change func(r *cluster.Region)) {
	i := w.rand.IntN(len(w.regions))
	r := *w.regions[i]
	change(&r)
	if w.regions[i] = &r; w.rand.IntN(5) > 0 {
		w.report(&r)
	}
}

// splitAt splits a region, unless a region begins at the key, and returns the parts.
func (w *world) splitAt(key string) []*cluster.Region {
	i, begins := slices.BinarySearchFunc(w.regions, key, func(r *cluster.Region, key string) int { return strings.Compare(string(r.Meta.StartKey), key) })
	if begins {
		return nil
	}
	command := &pdpb.RegionHeartbeatResponse{SplitRegion: &pdpb.SplitRegion{Keys: [][]byte{[]byte(key)}}}
	left, right := operatortest.Split(w.regions[i-1], command, w.newID)
	left.PendingPeers, left.DownPeers = nil, nil
	w.regions = slices.Replace(w.regions, i-1, i, left, right)
	return []*cluster.Region{left, right}
}

// split reports a split in one of the ways that stores do: at once, or by some of its parts.
func (w *world) split() {
	parts := w.splitAt(fmt.Sprintf("%02d", w.rand.IntN(40)))
	if parts != nil && w.rand.IntN(2) == 0 {
		_ = w.model.ReportSplit([]*metapb.Region{parts[0].Meta, parts[1].Meta}) // the scheduler may reject it
		return
	}
	for _, r := range parts {
		if w.rand.IntN(4) > 0 {
			w.report(r)
		}
	}
}

func (w *world) merge() {
	i := w.rand.IntN(len(w.regions))
	if i == 0 {
		return
	}
	source, target := w.regions[i-1].Meta, *w.regions[i]
	meta, epoch := *target.Meta, *target.Meta.RegionEpoch
	epoch.Version = max(epoch.Version, source.RegionEpoch.Version) + 1
	meta.StartKey, meta.RegionEpoch, target.Meta = source.StartKey, &epoch, &meta
	w.regions = slices.Replace(w.regions, i-1, i+1, &target)
	w.report(&target)
}

// obey executes the commands about peers that are not out of date.
func (w *world) obey() {
	commands := w.commands
	w.commands = nil
	for _, c := range commands {
		i := slices.IndexFunc(w.regions, func(r *cluster.Region) bool {
			return r.ID() == c.RegionId && r.Meta.RegionEpoch.String() == c.RegionEpoch.String() && r.Leader.Id == c.TargetPeer.Id
		})
		if i >= 0 && c.Merge == nil && c.SplitRegion == nil {
			w.regions[i] = operatortest.Obey(w.regions[i], c)
			w.regions[i].DownPeers = nil
			w.report(w.regions[i])
		}
	}
}

func (w *world) storeHeartbeats() {
	for _, id := range w.stores {
		stats := &pdpb.StoreStats{StoreId: id, Capacity: 1 << 40, Available: 1<<39 + w.rand.Uint64N(1000)}
		if w.rand.IntN(40) == 0 {
			stats.DamagedRegionsId = []uint64{pick(w, w.regions).ID()}
		}
		if w.rand.IntN(8) > 0 {
			_, _ = w.model.StoreHeartbeat(stats) // a removed store is rejected
		}
	}
}

func (w *world) pass(d time.Duration) {
	w.now = w.now.Add(d)
	w.feed.Tick(w.t.Context())
}

// step does one random thing. The scheduler may reject any request.
func (w *world) step() {
	ctx, store, region := w.t.Context(), pick(w, w.stores), pick(w, w.regions)
	switch n := w.rand.IntN(100); {
	case n < 12:
		w.report(region)
	case n < 20:
		w.edit(func(r *cluster.Region) { r.Leader = pick(w, slices.DeleteFunc(slices.Clone(r.Meta.Peers), isLearner)) })
	case n < 23:
		w.edit(func(r *cluster.Region) { r.PendingPeers = r.Meta.Peers[:w.rand.IntN(2)] })
	case n < 25:
		w.edit(func(r *cluster.Region) {
			r.DownPeers = []*pdpb.PeerStats{{Peer: pick(w, r.Meta.Peers), DownSeconds: 9}}[:w.rand.IntN(2)]
		})
	case n < 33:
		w.split()
	case n < 36:
		w.merge()
	case n < 48:
		w.obey()
	case n < 56:
		w.storeHeartbeats()
	case n < 62:
		w.pass(pick(w, []time.Duration{time.Second, time.Second, 5 * time.Second, 21 * time.Second, 31 * time.Minute}))
	case n < 68:
		w.coord.Step(ctx)
	case n < 78:
		_, _ = w.coord.TransferPeer(ctx, region.ID(), pick(w, region.Meta.Peers).StoreId, store)
	case n < 80:
		_ = w.coord.Cancel(region.ID())
	case n < 82:
		w.model.Forget([]uint64{region.ID()})
	case n < 84:
		w.failOver()
	default:
		w.administer(store)
	}
}

func isLearner(p *metapb.Peer) bool { return p.Role == metapb.PeerRole_Learner }

func (w *world) administer(store uint64) {
	switch ctx := w.t.Context(); w.rand.IntN(10) {
	case 0:
		w.addStore()
	case 1:
		_ = w.model.PutStore(ctx, w.descriptor(store))
	case 2:
		_ = w.model.SetLabels(ctx, store, []*metapb.StoreLabel{{Key: "zone", Value: pick(w, []string{"a", "b"})}}, false)
	case 3:
		_ = w.model.RemoveStore(ctx, store)
	case 4:
		_ = w.model.KeepStore(ctx, store)
	case 5:
		_, _, _ = w.model.ForgetRemoved(ctx)
	case 6:
		w.model.SetAnswering(store, w.rand.IntN(2) == 0)
	case 7:
		w.plan = w.rand.IntN(3)
		w.feed.PlanChanged(w.plan)
	case 8:
		w.coord.SetUnconfirmed(w.rand.IntN(4) == 0)
	case 9:
		require.NoError(w.t, w.coord.Change(ctx, func(c *settings.Changes) error {
			return c.Set(map[string]json.RawMessage{"leader-schedule-limit": fmt.Append(nil, w.rand.IntN(9))})
		}))
	}
}
