package topology

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
)

var seeds = flag.Uint64("seeds", 6, "how many stories TestWatchersEqualTheScheduler runs")

// state describes each object in a text, by its kind and id, as in "store 4".
type state map[string]string

func keyOf(kind string, id uint64) string { return fmt.Sprint(kind, " ", id) }

func describeStore(address, zone, nodeState, health string, answers bool, damaged []uint64) string {
	return fmt.Sprintln(address, zone, nodeState, health, answers, slices.Sorted(slices.Values(damaged)))
}

func describeRegion(m *metapb.Region, leader uint64, down, pending []uint64) string {
	text := fmt.Sprintf("%X-%X %d/%d led by %d, %v %v", m.StartKey, m.EndKey, m.RegionEpoch.ConfVer, m.RegionEpoch.Version, leader, down, pending)
	for _, p := range m.Peers {
		text += fmt.Sprint(" ", p.Id, p.StoreId, p.Role)
	}
	return text
}

func zoneOf(m *metapb.Store) string {
	if len(m.Labels) == 0 {
		return ""
	}
	return m.Labels[0].Value
}

// viewed returns the scheduler's state, read without the feed.
func (w *world) viewed() state {
	v, set := w.model.View(), w.coord.Settings()
	s := state{"plan 0": fmt.Sprint(w.plan), "settings 0": fmt.Sprint(set.Schedule.LeaderScheduleLimit, set.Unconfirmed)}
	for _, x := range v.Stores {
		s[keyOf("store", x.Meta.Id)] = describeStore(x.Meta.Address, zoneOf(x.Meta), x.Meta.NodeState.String(), string(x.Health(v.Now)), x.Answers(v.Now), x.Damaged)
	}
	for r := range v.Regions() {
		s[keyOf("region", r.ID())] = viewedRegion(r)
	}
	for _, r := range w.coord.Running() {
		r.Hitch = ""
		text, err := json.Marshal(display.Operator(r))
		require.NoError(w.t, err)
		s[keyOf("operator", r.Region)] = string(text)
	}
	return s
}

func viewedRegion(r *cluster.Region) string {
	var down, pending []uint64
	for _, d := range r.DownPeers {
		down = append(down, d.Peer.Id)
	}
	for _, p := range r.PendingPeers {
		pending = append(pending, p.Id)
	}
	return describeRegion(r.Meta, r.Leader.GetId(), down, pending)
}

// update is a decoded change.
type update struct {
	revision   uint64
	key, value string
	removed    bool
}

func describeDocument(t testing.TB, kind string, text []byte) string {
	if kind != "settings" {
		return string(text)
	}
	var s struct {
		Values      map[string]any
		Unconfirmed bool
	}
	require.NoError(t, json.Unmarshal(text, &s))
	return fmt.Sprint(s.Values["schedule.leader-schedule-limit"], s.Unconfirmed)
}

func throughProto(t testing.TB, m *Message) (snapshot bool, revision uint64, updates []update) {
	data, err := m.Proto()
	require.NoError(t, err)
	resp := new(topologypb.WatchResponse)
	require.NoError(t, proto.Unmarshal(data, resp))
	for _, c := range resp.Changes {
		u := update{c.Revision, keyOf(kindName(c.Kind), c.Id), describeDocument(t, kindName(c.Kind), []byte(c.Json)), c.Removed}
		if s := c.Store; s != nil {
			u.value = describeStore(s.Meta.Address, zoneOf(s.Meta), s.Meta.NodeState.String(), s.Health, s.Answers, s.DamagedPeerIds)
		}
		if r := c.Region; r != nil {
			u.value = describeRegion(r.Meta, r.Leader.GetId(), r.DownPeerIds, r.PendingPeerIds)
		}
		updates = append(updates, u)
	}
	return resp.Snapshot, resp.Revision, updates
}

func throughJSON(t testing.TB, m *Message) (snapshot bool, revision uint64, updates []update) {
	text, err := m.AppendJSON(nil, true, true)
	require.NoError(t, err)
	var resp admin.Topology
	require.NoError(t, json.Unmarshal(text, &resp))
	for _, c := range resp.Changes {
		u := update{c.Revision, keyOf(c.Kind, c.ID), describeDocument(t, c.Kind, slices.Concat(c.Operator, c.Settings, c.Plan)), c.Removed}
		if s := c.Store; s != nil {
			u.value = describeStore(s.Address, s.Labels["zone"], s.NodeStateName, s.Health, s.Answers, s.DamagedPeerIDs)
		}
		if c.Region != nil {
			u.value = describeShownRegion(t, c.Region)
		}
		updates = append(updates, u)
	}
	return resp.Snapshot, resp.Revision, updates
}

func describeShownRegion(t testing.TB, r *admin.TopologyRegion) string {
	start, startErr := hex.DecodeString(r.StartKey)
	end, endErr := hex.DecodeString(r.EndKey)
	require.NoError(t, errors.Join(startErr, endErr))
	meta := &metapb.Region{StartKey: start, EndKey: end, RegionEpoch: &metapb.RegionEpoch{ConfVer: r.Epoch.ConfVer, Version: r.Epoch.Version}}
	for _, p := range r.Peers {
		meta.Peers = append(meta.Peers, &metapb.Peer{Id: p.ID, StoreId: p.StoreID, Role: metapb.PeerRole(p.Role)})
	}
	return describeRegion(meta, cmp.Or(r.Leader, new(admin.Peer)).ID, r.DownPeerIDs, r.PendingPeerIDs)
}

// model is a watcher that applies what it receives.
type model struct {
	req    *topologypb.WatchRequest // After is the revision that it has reached
	decode func(testing.TB, *Message) (snapshot bool, revision uint64, updates []update)

	watcher   *Watcher
	state     state
	newest    uint64 // the largest revision that it has reached
	snapshots int    // that have begun
	restarts  int    // snapshots that have begun before the last one was complete
}

// read applies one message. It connects first if it has no watcher of this feed.
func (m *model) read(t testing.TB, f *Feed) (idle bool) {
	if m.watcher == nil || m.watcher.feed != f {
		m.disconnect()
		var err error
		m.watcher, err = f.Watch(m.req, 0, noMask)
		require.NoError(t, err)
	}
	snapshot, revision, updates := m.decode(t, m.watcher.poll())
	if snapshot {
		if m.snapshots++; m.req.After == 0 && m.state != nil {
			m.restarts++
		}
		m.state = make(state)
	}
	paging := snapshot || m.req.After == 0
	for _, u := range updates {
		if _, twice := m.state[u.key]; paging && twice || !paging && (u.revision <= m.req.After || u.revision > revision) {
			t.Fatalf("%+v is repeated or out of order, between the revisions %d and %d", u, m.req.After, revision)
		}
		if m.state[u.key], m.req.After = u.value, u.revision; u.removed {
			delete(m.state, u.key)
		}
	}
	if revision != 0 && revision < m.newest {
		t.Fatalf("revision %d follows %d", revision, m.newest)
	}
	m.req.After, m.newest = revision, max(m.newest, revision)
	return !paging && len(updates) == 0
}

func (m *model) catchUp(t testing.TB, f *Feed) {
	for !m.read(t, f) {
	}
	require.Equal(t, f.Revision(), m.req.After)
}

func (m *model) disconnect() {
	if m.watcher != nil {
		m.watcher.Close()
		m.watcher = nil
	}
}

// check compares the model with a state of the scheduler. Without a snapshot of regions, the
// model has only those that have changed since.
func (m *model) check(t testing.TB, viewed state) {
	want := maps.Clone(viewed)
	maps.DeleteFunc(want, func(key, _ string) bool {
		kind, _, _ := strings.Cut(key, " ")
		_, has := m.state[key]
		chosen := len(m.req.Kinds) == 0 || slices.ContainsFunc(m.req.Kinds, func(k topologypb.Kind) bool { return kindName(k) == kind })
		return !chosen || kind == "region" && m.req.SkipRegionSnapshot && !has
	})
	if !maps.Equal(want, m.state) {
		require.Equal(t, want, m.state, "the watcher of %v", m.req)
	}
}

func newModel(kinds ...topologypb.Kind) *model {
	return &model{req: &topologypb.WatchRequest{Kinds: kinds}, decode: throughProto}
}

// Two watchers keep up, and must equal the scheduler after every step. The others read slowly, lose
// their connections, and must equal what the scheduler was at each revision that they reach.
func TestWatchersEqualTheScheduler(t *testing.T) {
	seen := make(map[string]int)
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runStory(t, seed, seen) })
	}
	t.Log(seen)
	for _, what := range []string{"store", "region", "operator", "comparisons of slow watchers", "snapshots after falling behind", "snapshots begun again"} {
		require.Positive(t, seen[what], "the stories have no %s", what)
	}
}

func runStory(t *testing.T, seed uint64, seen map[string]int) {
	w := newWorld(t, seed, limits{ringChanges: 8 << (seed % 3), ringBytes: 4000 << (seed % 2), messageBytes: 100 << (seed % 4)})
	quick, slow := []*model{newModel(), newModel()}, make([]*model, 12)
	quick[1].decode = throughJSON
	for i := range slow {
		slow[i] = newModel()
		for range i % 3 {
			slow[i].req.Kinds = append(slow[i].req.Kinds, 1+topologypb.Kind(w.rand.IntN(int(lastKind))))
		}
		slow[i].req.SkipRegionSnapshot = i%4 == 3
	}
	quick[0].catchUp(t, w.feed)
	w.bootstrap()
	history := make(map[uint64]state) // by revision
	for range 600 {
		viewed := w.viewed()
		history[w.feed.Revision()] = viewed
		for _, m := range quick {
			m.catchUp(t, w.feed)
			m.check(t, viewed)
		}
		for i, m := range slow {
			if w.rand.IntN(100) == 0 {
				m.disconnect()
			}
			if w.rand.IntN(1+i) > 0 {
				continue
			}
			began, connected := m.snapshots, m.watcher != nil && m.watcher.feed == w.feed
			if m.read(t, w.feed); connected {
				seen["snapshots after falling behind"] += m.snapshots - began
			}
			if then, ok := history[m.req.After]; ok { // the other revisions are in the middle of a step
				m.check(t, then)
				seen["comparisons of slow watchers"]++
			}
		}
		require.LessOrEqual(t, len(w.feed.snapshots.held), maxViews)
		for key := range viewed {
			seen[strings.Fields(key)[0]]++
		}
		w.step()
	}
	for _, m := range slices.Concat(quick, slow) {
		m.catchUp(t, w.feed)
		m.check(t, w.viewed())
		m.disconnect()
		seen["snapshots begun again"] += m.restarts
	}
	require.Empty(t, w.feed.snapshots.held)
	require.Zero(t, w.feed.Watchers())
}
