package raftstore

import (
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/readload"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// member is one region's place in this store: its peer, which belongs to the
// raft worker, and what others need to reach it.
type member struct {
	region    uint64
	published *peer.Published
	worker    *raftWorker
	mailbox   mailbox
	pending   pending
	load      atomic.Pointer[readload.Load] // nil until the first read, and mostly for good
	checked   atomic.Int64                  // when the last check of its replicas ended, since the store's origin

	leaderCommitted atomic.Uint64 // the commit index that a leader has told last; 0: none since the start

	declined atomic.Uint64 // index of the first entry that was dropped last, for want of disk

	reported int64 // the worker's alone: when the region was last reported, in Unix seconds; 0: never

	peer       *peer.Peer // the worker's alone
	registered bool       // the worker's alone: it is in the worker's list

	awake bool // the worker's alone: it gets ticks, or will from the next one on

	gone atomic.Bool // has left the router: the worker lets it go in its next round
}

// readLoad is where reads of the region are counted.
func (m *member) readLoad() *readload.Load {
	if l := m.load.Load(); l != nil {
		return l
	}
	m.load.CompareAndSwap(nil, new(readload.Load))
	return m.load.Load()
}

// send puts a message into the peer's mailbox; false means that the peer is gone.
func (m *member) send(msg peer.Msg) bool {
	return m.deliver(msg, false) != refused
}

func (m *member) deliver(msg peer.Msg, fromNetwork bool) delivery {
	d := m.mailbox.put(msg, fromNetwork, m.worker.store.config.PeerPendingMessages)
	if d == deliveredFirst {
		m.worker.schedule(m)
	}
	return d
}

// router finds the member of a region.
type router struct{ members sync.Map } // region id to *member

func (r *router) find(region uint64) *member {
	m, _ := r.members.Load(region)
	found, _ := m.(*member)
	return found
}

func (r *router) add(m *member) { r.members.Store(m.region, m) }

// remove takes a member out, unless another one has its place already.
func (r *router) remove(m *member) { r.members.CompareAndDelete(m.region, m) }

// all are the members, in no order.
func (r *router) all() iter.Seq[*member] {
	return func(yield func(*member) bool) {
		r.members.Range(func(_, m any) bool { return yield(m.(*member)) })
	}
}

// sendToPeersOn tells the peers of all regions with a member on a store.
func (s *Store) sendToPeersOn(store uint64, msg peer.Msg, which func(*member) bool) {
	for _, m := range s.sortedMembers() {
		if which(m) && region.PeerOn(m.published.View().Region, store) != nil {
			m.send(msg)
		}
	}
}

// sendAll sends messages and lets the transport go.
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

// sendToPeer passes a result on.
func (s *Store) sendToPeer(region uint64, m peer.Msg) {
	if to := s.router.find(region); to != nil {
		to.send(m)
	}
}

func (s *Store) sortedMembers() []*member {
	return slices.SortedFunc(s.router.all(), byRegion)
}

// ReportUnreachable says that messages to a store were lost.
func (s *Store) ReportUnreachable(store uint64) {
	s.sendToPeersOn(store, peer.Unreachable{Store: store}, func(m *member) bool { return !m.published.Asleep() })
}
