package node

import (
	"context"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/proto/topologypb"
)

// watchTrusted is how long after its last response the watch counts as current. The scheduler sends
// a progress mark every five seconds.
const watchTrusted = 7 * time.Second

// topologyFollower is a Scheduler that offers the watch of the topology.
type topologyFollower interface {
	FollowTopology(context.Context, *topologypb.WatchRequest, func(*topologypb.WatchResponse))
}

// watchedAddresses holds the addresses of the other stores as the scheduler's watch reports them.
type watchedAddresses struct {
	mu    sync.Mutex
	known map[uint64]string
	heard time.Time
}

// followAddresses learns and saves the addresses of the other stores until this one stops. So the
// store can also reach those that joined or moved without talking to it, while the scheduler is down.
// REQUIRES: the store is registered.
func (n *Node) followAddresses() {
	s, ok := n.scheduler.(topologyFollower)
	if !ok {
		return
	}
	s.FollowTopology(n.ctx, &topologypb.WatchRequest{Kinds: []topologypb.Kind{topologypb.Kind_STORE}}, func(resp *topologypb.WatchResponse) {
		if stores := n.watched.apply(resp, n.ident.store, time.Now()); len(stores) > 0 {
			if err := n.addresses.Note(stores...); err != nil {
				n.log.Warn("store addresses could not be saved", "err", err)
			}
		}
	})
}

// apply returns the stores whose address is new. It leaves out self, whose saved address says where
// this directory last ran.
func (w *watchedAddresses) apply(resp *topologypb.WatchResponse, self uint64, now time.Time) (changed []*metapb.Store) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.heard = now; resp.Snapshot || w.known == nil {
		w.known = make(map[uint64]string)
	}
	for _, change := range resp.Changes {
		switch s := change.GetStore().GetMeta(); {
		case s.GetAddress() == "" || s.State == metapb.StoreState_Tombstone:
			delete(w.known, change.Id)
		case s.Id != self && s.Address != w.known[s.Id]:
			w.known[s.Id], changed = s.Address, append(changed, s)
		}
	}
	return changed
}

// of returns the address of a store, empty if it is unknown or the watch is not current.
func (w *watchedAddresses) of(store uint64, now time.Time) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.heard) > watchTrusted {
		return ""
	}
	return w.known[store]
}
