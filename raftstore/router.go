package raftstore

import (
	"iter"
	"slices"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/internal/idmap"
	"github.com/flotillakv/flotilla/raftstore/internal/mailbox"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// member is a region's entry in the router: its peer, which the raft worker owns, and the
// state through which other goroutines reach it.
type member struct {
	region    uint64
	published *peer.Published
	worker    *raftWorker
	mailbox   mailbox.Box
	pending   pending
	load      atomic.Pointer[load] // nil until the first read or write
	checked   atomic.Int64         // when the last check of its replicas ended, since the store's origin

	floor atomic.Uint64 // the region's floor; see floor.go
	reset atomic.Uint64 // its reset time

	recoveryFloor atomic.Uint64 // the floor that a recovery is giving the region; see lost_quorum.go

	leaderCommitted atomic.Uint64 // the last commit index from a leader; 0: none since the start

	declined atomic.Uint64 // first index of the last append that met a critical disk

	reported int64 // Unix time of the last heartbeat or election, or 0; owned by the worker

	peer       *peer.Peer   // owned by the worker; nil while it is packed
	packed     *peer.Packed // a hibernating peer, or nil; likewise
	registered bool         // in the worker's list; owned by the worker

	awake bool // gets the next tick; owned by the worker

	gone atomic.Bool // has left the router; the worker removes it in its next round
}

// unpack makes m.peer usable.
func (m *member) unpack() {
	if m.packed != nil {
		m.peer, m.packed = m.packed.Unpack(), nil
	}
}

// send puts a message into the peer's mailbox, and reports whether the mailbox was open.
func (m *member) send(msg peer.Msg) bool {
	return m.deliver(msg, false) != mailbox.Refused
}

func (m *member) deliver(msg peer.Msg, fromNetwork bool) mailbox.Delivery {
	d := m.mailbox.Put(msg, fromNetwork, m.worker.mailboxMessages)
	if d == mailbox.Due {
		m.worker.schedule(m)
	}
	return d
}

// router finds the member of a region.
type router struct{ members idmap.Map[member] }

func (r *router) find(region uint64) *member { return r.members.Load(region) }

func (r *router) add(m *member) { r.members.Store(m.region, m) }

// remove deletes a member, unless another one has replaced it.
func (r *router) remove(m *member) { r.members.CompareAndDelete(m.region, m) }

// send sends m to a region's peer, if this store has one.
func (r *router) send(region uint64, m peer.Msg) {
	if to := r.find(region); to != nil {
		to.send(m)
	}
}

// all yields the members in no particular order.
func (r *router) all() iter.Seq[*member] {
	return func(yield func(*member) bool) {
		r.members.All()(func(_ uint64, m *member) bool { return yield(m) })
	}
}

// sendToPeersOn sends msg to each selected peer whose region has a replica on store.
func (s *Store) sendToPeersOn(store uint64, msg peer.Msg, which func(*member) bool) {
	for _, m := range s.sortedMembers() {
		if which(m) && region.PeerOn(m.published.View().Region, store) != nil {
			m.send(msg)
		}
	}
}

// sendAll sends messages and flushes the transport.
func (s *Store) sendAll(messages []*raft_serverpb.RaftMessage) {
	if len(messages) == 0 {
		return
	}
	s.metrics.sentMessages(messages)
	for _, m := range messages {
		if s.options.Events.OnMessage != nil {
			s.options.Events.OnMessage(m)
		}
		if m.RegionId != 0 {
			s.liveness.Add(m.ToPeer.GetStoreId())
		}
		s.options.Transport.Send(m)
	}
	s.options.Transport.Flush()
}

func (s *Store) sortedMembers() []*member {
	return slices.SortedFunc(s.router.all(), byRegion)
}

// ReportUnreachable notifies the awake peers that messages to a store were lost.
func (s *Store) ReportUnreachable(store uint64) {
	s.sendToPeersOn(store, peer.Unreachable{Store: store}, func(m *member) bool { return !m.published.Asleep() })
}
