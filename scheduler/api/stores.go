package api

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// stores lists the stores that are not removed. The repeatable ?state= selects stores that are up
// (0), leaving (1) or removed (2).
func (h *handler) stores(w http.ResponseWriter, r *http.Request) {
	wanted := r.URL.Query()["state"]
	for _, state := range wanted {
		if !slices.Contains([]string{"0", "1", "2"}, state) {
			reply(w, http.StatusBadRequest, admin.Error{Message: fmt.Sprintf("state %q is not 0 (up), 1 (leaving) or 2 (removed)", state)})
			return
		}
	}
	h.listStores(w, r, func(s *admin.Store, m *metapb.Store) bool {
		if len(wanted) == 0 {
			return m.State != metapb.StoreState_Tombstone
		}
		return slices.Contains(wanted, strconv.Itoa(int(m.State)))
	})
}

// storesByName lists all stores, or only the stores in the states that ?state= names.
func (h *handler) storesByName(w http.ResponseWriter, r *http.Request) {
	names := []string{"Up", "Offline", "Tombstone", "Disconnected", "Down"}
	wanted := r.URL.Query()["state"]
	same := func(a string) func(string) bool { return func(b string) bool { return strings.EqualFold(a, b) } }
	for _, state := range wanted {
		if !slices.ContainsFunc(names, same(state)) {
			reply(w, http.StatusBadRequest, admin.Error{Message: fmt.Sprintf("state %q is not one of %s", state, strings.Join(names, ", "))})
			return
		}
	}
	h.listStores(w, r, func(s *admin.Store, _ *metapb.Store) bool {
		return len(wanted) == 0 || slices.ContainsFunc(wanted, same(s.Store.StateName))
	})
}

func (h *handler) listStores(w http.ResponseWriter, r *http.Request, wanted func(*admin.Store, *metapb.Store) bool) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		shown := []any{}
		v := c.View()
		for _, s := range v.Stores {
			if x := h.showStore(v, s); wanted(x, s.Meta) {
				shown = append(shown, forCaller(r, x, s.Meta))
			}
		}
		return map[string]any{"count": len(shown), "stores": shown}, nil
	})
}

// forgetStores drops the removed stores from all lists. Their ids are still rejected.
func (h *handler) forgetStores(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		events.Skip(r.Context()) // each store is written with its event
		forgotten, named, err := c.ForgetRemoved(r.Context())
		return admin.RemovedTombstones{Forgotten: forgotten, StillNamed: named}, err
	})
}

// store shows one store.
func (h *handler) store(w http.ResponseWriter, r *http.Request) {
	h.withStore(w, r, func(*cluster.Cluster, uint64) error { return nil })
}

// removeStore starts the removal of a store.
func (h *handler) removeStore(w http.ResponseWriter, r *http.Request) {
	h.withStore(w, r, func(c *cluster.Cluster, id uint64) error { return c.RemoveStore(r.Context(), id) })
}

// keepStore cancels a removal. It accepts only ?state=Up.
func (h *handler) keepStore(w http.ResponseWriter, r *http.Request) {
	h.withStore(w, r, func(c *cluster.Cluster, id uint64) error {
		if state := r.URL.Query().Get("state"); state != "Up" {
			return badRequest("state %q is not Up", state)
		}
		return c.KeepStore(r.Context(), id)
	})
}

// withStore calls do for the store in the path, and responds with the store's new state.
func (h *handler) withStore(w http.ResponseWriter, r *http.Request, do func(*cluster.Cluster, uint64) error) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		id, err := pathID(r)
		if err != nil {
			return nil, err
		}
		if err := do(c, id); err != nil {
			return nil, err
		}
		v := c.View()
		if s := v.Store(id); s != nil {
			return forCaller(r, h.showStore(v, s), s.Meta), nil
		}
		return nil, &cluster.StoreNotFound{Store: id}
	})
}

func (h *handler) showStore(v *cluster.View, s *cluster.Store) *admin.Store {
	x, m := new(admin.Store), s.Meta
	if c := h.Coordinator(); c != nil && s.Leaving() && !s.Removed() {
		d := c.Drain(v, m.Id)
		x.Leaving = &admin.Leaving{Left: d.Left, Moving: d.Moving, Stuck: d.Stuck, WaitsFor: d.WaitsFor, Off: d.Off,
			Progress: d.Progress, LeftSeconds: d.Remaining.Seconds()}
	}
	if !s.Removed() && !s.Answers(v.Now) {
		x.Silence = h.silence(m.Id)
	}
	tally := v.Tally(m.Id)
	x.Status.LeaderCount, x.Status.RegionCount = tally.Leaders, tally.Regions
	x.Status.LeaderSize, x.Status.RegionSize = mib(uint64(tally.LeaderBytes)), mib(uint64(tally.Bytes))
	x.Status.LeaderScore, x.Status.RegionScore = float64(tally.Leaders), float64(placement.NewForecast(v, nil, nil).Weigh(tally))/(1<<20)
	x.Status.LeaderWeight, x.Status.RegionWeight = 1, 1
	x.Status.SlowScore = s.Stats.GetSlowScore()
	x.Status.SendingSnapshots, x.Status.ReceivingSnapshots = s.Stats.GetSendingSnapCount(), s.Stats.GetReceivingSnapCount()
	x.Store.State, x.Store.NodeState, x.Store.PeerAddress = int32(m.State), int32(m.NodeState), m.PeerAddress
	x.Store.ID, x.Store.Address, x.Store.StatusAddress = m.Id, m.Address, m.StatusAddress
	x.Store.Version, x.Store.StartedAt, x.Store.LastHeartbeat = m.Version, m.StartTimestamp, m.LastHeartbeat
	x.Store.SingleProcess = s.SingleProcess()
	x.Store.Release, x.Store.GitHash, x.Store.Staged = s.Release(), m.GitHash, s.Staged() && !s.Removed()
	x.Store.StateName, x.Store.NodeStateName = display.StoreState(v, s), m.NodeState.String()
	for _, l := range m.Labels {
		if x.Store.Labels == nil {
			x.Store.Labels = make(map[string]string)
		}
		x.Store.Labels[l.Key] = l.Value
	}
	size := func(n uint64) string { return units.BytesSize(float64(n)) }
	x.Status.Capacity, x.Status.Available = size(s.Stats.GetCapacity()), size(s.Stats.GetAvailable())
	x.Status.UsedSize, x.Status.IsBusy = size(s.Stats.GetUsedSize()), s.Stats.GetIsBusy()
	if m.LastHeartbeat != 0 {
		x.Status.LastHeartbeat = time.Unix(0, m.LastHeartbeat).UTC().Format(time.RFC3339Nano)
	}
	if m.StartTimestamp != 0 {
		x.Status.Started = time.Unix(m.StartTimestamp, 0).UTC()
		if up := time.Unix(0, m.LastHeartbeat).Sub(x.Status.Started); up > 0 {
			x.Status.Uptime = up.Round(time.Second).String()
		}
	}
	return x
}

// silence says what the health report says about the repair of a store that does not answer.
func (h *handler) silence(store uint64) *admin.Silence {
	if report := h.Health(); report != nil {
		for i := range report.Stores {
			if s := &report.Stores[i]; s.ID == store {
				return &admin.Silence{RepairIn: s.RepairIn, Repair: s.Repair}
			}
		}
	}
	return new(admin.Silence)
}

// forCaller returns a store with its labels as a list, which PD's clients expect, or as the object
// that Flotilla's first release serves.
func forCaller(r *http.Request, s *admin.Store, m *metapb.Store) any {
	if !fromPDClient(r) {
		return s
	}
	type rest = admin.Store
	type meta struct {
		admin.StoreMeta
		Labels []*metapb.StoreLabel `json:"labels,omitempty"`
	}
	return struct {
		Store meta `json:"store"`
		*rest
	}{meta{s.Store, m.Labels}, s}
}

// storeIDs returns the stores that are not removed.
func storeIDs(v *cluster.View) (ids []uint64) {
	for _, s := range v.Stores {
		if !s.Removed() {
			ids = append(ids, s.Meta.Id)
		}
	}
	return ids
}

// checkStore returns an error if a store is unknown or removed.
func checkStore(v *cluster.View, id uint64) error {
	switch s := v.Store(id); {
	case s == nil:
		return &cluster.StoreNotFound{Store: id}
	case s.Removed():
		return &cluster.StoreRemoved{Store: id}
	}
	return nil
}
