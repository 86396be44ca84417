package member

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// This file has the member's part of the steps in package survivor.

const (
	recoveringFile = "RECOVERING" // holds the request until the database is prepared for it
	removedFile    = "REMOVED"    // exists once the member knows that its cluster has removed it
)

// withSurvivorRoute adds survivor.Route to a handler of the peer port. e is nil without data.
func (m *Member) withSurvivorRoute(e *localEtcd, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != survivor.Route {
			next.ServeHTTP(w, r)
			return
		}

		state, err := m.survivorState(r.Context(), e)
		switch {
		case err != nil:
			replyJSON(w, http.StatusServiceUnavailable, admin.Error{Message: err.Error()})
		case r.Method == http.MethodPost:
			m.acceptRecovery(w, r, e, state)
		default:
			replyJSON(w, http.StatusOK, state)
		}
	})
}

func (m *Member) acceptRecovery(w http.ResponseWriter, r *http.Request, e *localEtcd, state *survivor.State) {
	var req survivor.Request
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<16)).Decode(&req); err != nil || req.Cluster == 0 {
		replyJSON(w, http.StatusBadRequest, admin.Error{Message: "the body does not name a cluster"})
		return
	}
	if err := checkRecovery(req, e, state); err != nil {
		replyJSON(w, http.StatusConflict, admin.Error{Message: err.Error()})
		return
	}

	m.log.Warn("restarting to continue the cluster without the other members", "lost", req.Lost)
	replyJSON(w, http.StatusOK, "The scheduler restarts.")
	m.options.Fail(&survivor.Restart{Request: req})
}

func checkRecovery(req survivor.Request, e *localEtcd, state *survivor.State) error {
	switch {
	case !slices.Equal(req.Lost, state.Request(req.Cluster).Lost):
		return errors.New("the members have changed: run the command again")
	case e == nil:
		return nil
	case state.Cluster != req.Cluster || e.Server.IsLearner():
		return errors.Errorf("the scheduler is not a voting member of cluster %d: "+
			"start it with an empty data directory, and run the command again", req.Cluster)
	case e.Server.Leader() != 0:
		return errors.New("the schedulers still have a leader: if they were lost just now, run the command again")
	}
	return nil
}

// survivorState reads this member's own copy of the database, which needs no majority.
func (m *Member) survivorState(ctx context.Context, e *localEtcd) (*survivor.State, error) {
	if e == nil {
		return &survivor.State{Others: m.configuredMembers()}, nil
	}
	if m.etcd.Load() != e {
		return nil, errors.New("the scheduler is starting: run the command again")
	}

	state := new(survivor.State)
	for _, x := range m.List() {
		other := survivor.Member{Name: x.Name}
		for _, url := range slices.Concat(x.PeerURLs, x.ClientURLs) {
			other.Addrs = append(other.Addrs, Authority(url))
		}
		if x.ID != e.id() {
			state.Others = append(state.Others, other)
		}
	}

	var err error
	if state.Cluster, err = e.localNumber(ctx, storage.ClusterIDPath); err != nil {
		return nil, err
	}
	millis, err := e.localNumber(ctx, storage.TimestampPath)
	if err != nil {
		return nil, err
	}
	state.LastWrite = time.UnixMilli(int64(millis)).UTC()

	state.Stores, err = e.localStores(ctx)
	return state, err
}

// localNumber returns 0 for a key that is absent.
func (e *localEtcd) localNumber(ctx context.Context, key string) (uint64, error) {
	found, err := e.client.Get(ctx, key, clientv3.WithSerializable())
	if err != nil || len(found.Kvs) == 0 {
		return 0, err
	}
	return storage.DecodeNumber(&storage.Item{Key: key, Value: found.Kvs[0].Value})
}

func (e *localEtcd) localStores(ctx context.Context) (stores []survivor.Store, err error) {
	found, err := e.client.Get(ctx, storage.StorePrefix, clientv3.WithPrefix(), clientv3.WithSerializable())
	if err != nil {
		return nil, err
	}

	for _, item := range found.Kvs {
		var s metapb.Store
		if err := s.Unmarshal(item.Value); err != nil {
			return nil, &storage.Corrupt{Key: string(item.Key), What: err.Error()}
		}
		store := survivor.Store{ID: s.Id, Addr: s.Address, Removed: s.State == metapb.StoreState_Tombstone}
		if s.LastHeartbeat != 0 {
			store.LastHeartbeat = time.Unix(0, s.LastHeartbeat).UTC()
		}
		stores = append(stores, store)
	}
	return stores, nil
}

// configuredMembers returns the other members that the configuration names. The key join has only
// URLs, but flotilla init names each member after its host.
func (m *Member) configuredMembers() (others []survivor.Member) {
	if m.config.Join != "" {
		for _, url := range m.joinURLs() {
			addr := Authority(url)
			others = append(others, survivor.Member{Name: hosts.NameOf(addr), Addrs: []string{addr}})
		}
		return others
	}

	founders := m.config.otherFounders()
	for _, name := range slices.Sorted(maps.Keys(founders)) {
		others = append(others, survivor.Member{Name: name, Addrs: []string{Authority(founders[name])}})
	}
	return others
}

// beginRecovery marks the directory before etcd changes, if this start carries out a request.
func (m *Member) beginRecovery() error {
	if m.options.Recovery == nil {
		if m.dir.hasData() {
			return nil
		}
		return m.FinishRecovery() // an interrupted one has had no effect
	}

	if m.dir.joining() {
		if err := m.dir.Remove(joiningFile); err != nil {
			return err
		}
	}
	text, _ := json.Marshal(m.options.Recovery) // no field can fail
	return m.dir.Write(recoveringFile, text)
}

// UnfinishedRecovery returns the request for which the database must still be prepared, or nil.
func (m *Member) UnfinishedRecovery() (*survivor.Request, error) {
	text, found, err := m.dir.Read(recoveringFile)
	if !found || len(m.List()) > 1 { // with other members, it was interrupted before it had any effect
		return nil, err
	}

	req := new(survivor.Request)
	if err := json.Unmarshal(text, req); err != nil {
		return nil, m.dir.Damagedf("%s cannot be read: %v", recoveringFile, err)
	}
	return req, nil
}

// FinishRecovery removes the mark of a recovery, if there is one.
func (m *Member) FinishRecovery() error {
	if found, err := m.dir.Has(recoveringFile); !found {
		return err
	}
	return m.dir.Remove(recoveringFile)
}
