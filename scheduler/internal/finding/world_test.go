package finding

import (
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/load"
)

var dawn = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

const heartbeat = 10 * time.Second

// world is a cluster that a test breaks. Its stores send a heartbeat before each look.
type world struct {
	t       *testing.T
	now     time.Time
	stores  []*store
	regions []*cluster.Region
	judged  health.State // the parts that a test sets
	state   State        // the same
	traffic load.Tracker
	tracker Tracker
}

type store struct {
	labels []*metapb.StoreLabel
	stats  pdpb.StoreStats
	vitals extpb.Vitals
	ahead  time.Duration
	dead   bool
	old    bool // it sends no vitals
}

// newWorld returns a healthy cluster with three schedulers and the regions 101, 102 and 103, which
// the stores 1, 2 and 3 hold and lead.
func newWorld(t *testing.T, stores int) *world {
	w := &world{t: t, now: dawn}
	w.judged = health.State{Began: dawn.Add(-time.Hour), Bootstrapped: true, Replicas: 3, RepairAfter: 30 * time.Minute}
	w.state.Backups.Whole = &health.Backup{Time: dawn}
	w.state.Members = []Member{{Name: "a", Up: true, Leads: true}, {Name: "b", Up: true}, {Name: "c", Up: true}}
	for range stores {
		w.stores = append(w.stores, &store{stats: pdpb.StoreStats{Capacity: 100 << 30, Available: 50 << 30}})
	}
	bounds := []string{"", "g", "p", ""}
	for i := range uint64(3) {
		meta := &metapb.Region{Id: 101 + i, StartKey: []byte(bounds[i]), EndKey: []byte(bounds[i+1]), RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: 1}}
		for s := range uint64(3) {
			meta.Peers = append(meta.Peers, &metapb.Peer{Id: 10*meta.Id + s, StoreId: s + 1})
		}
		w.regions = append(w.regions, &cluster.Region{Meta: meta, Leader: meta.Peers[i]})
	}
	return w
}

func (w *world) label(key string, values ...string) {
	for i, v := range values {
		w.stores[i].labels = append(w.stores[i].labels, &metapb.StoreLabel{Key: key, Value: v})
	}
}

// addGateways puts a running gateway beside each store.
func (w *world) addGateways() []Gateway {
	for i := range w.stores {
		host := fmt.Sprint("10.0.0.", i+1)
		w.state.Gateways = append(w.state.Gateways, Gateway{Name: host + ":8379", Host: host, State: admin.GatewayUp, BesideStore: true})
	}
	return w.state.Gateways
}

// loseHost kills the third store, scheduler and gateway, which share a host.
func (w *world) loseHost() {
	w.stores[2].dead, w.regions[2].Leader = true, w.regions[2].Meta.Peers[0]
	w.state.Members[2].Up, w.state.Members[2].Host = false, "10.0.0.3"
	g := &w.addGateways()[2]
	g.State, g.Silence = admin.GatewayDown, time.Minute
}

// serve gives each region, in order, so many reads a second.
func (w *world) serve(rates ...uint64) {
	for i, rate := range rates {
		queries := &pdpb.QueryStats{Get: rate * uint64(heartbeat/time.Second)}
		w.stores[i].stats.QueryStats, w.stores[i].stats.PeerStats = queries, []*pdpb.PeerStat{{RegionId: w.regions[i].ID(), QueryStats: queries}}
	}
}

// look lets some time pass, and returns the findings.
func (w *world) look(after time.Duration) *admin.Findings {
	w.now = w.now.Add(after)
	var stores []*cluster.Store
	for i, s := range w.stores {
		id, stats, v := uint64(i+1), s.stats, s.vitals
		stats.StoreId, v.Clock = id, w.now.Add(s.ahead)
		if stats.XXX_unrecognized = storefacts.Append(nil, storefacts.Facts{Interval: heartbeat}); !s.old {
			extpb.StoreStats(&stats).AddVitals(v)
		}
		meta := &metapb.Store{Id: id, Address: fmt.Sprintf("10.0.0.%d:20160", id), Labels: s.labels, LastHeartbeat: w.now.UnixNano()}
		stores = append(stores, &cluster.Store{Meta: meta, Stats: &stats, Seen: w.now})
		if s.dead {
			stores[i].Silent = w.now
		}
	}
	for _, r := range w.regions {
		if r.Leader != nil {
			r.Seen = w.now
		}
	}
	v, err := cluster.NewView(w.now, 3, stores, w.regions...)
	require.NoError(w.t, err)
	for _, s := range stores {
		w.traffic.Report(v, s.Stats)
	}
	judged, s := w.judged, w.state
	judged.Now, judged.Stores, judged.Regions = w.now, stores, v.Regions()
	s.View, s.Bootstrapped, s.Health, s.Loads = v, judged.Bootstrapped, health.Judge(judged), w.traffic.Loads(v, (*cluster.Region).Placement)
	for i := range s.Members {
		if m := &s.Members[i]; m.Asked.IsZero() {
			m.Asked, m.Answered, m.Vitals.Clock = dawn, dawn, dawn
		}
	}
	return w.tracker.Update(&s)
}

// wait looks after every heartbeat of some time, and returns the last findings.
func (w *world) wait(d time.Duration) *admin.Findings {
	list := w.look(0)
	for range d / heartbeat {
		list = w.look(heartbeat)
	}
	return list
}

// named returns each finding's code and the id of its subject.
func named(list *admin.Findings) (names []string) {
	for _, f := range list.Findings {
		names = append(names, f.Code+":"+f.Subject.ID)
	}
	return names
}
