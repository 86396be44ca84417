package lab9

import (
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// router holds a mailbox for each region that has work for the raft worker.
//
//lab:given
type router struct {
	mailboxes map[uint64][]any
	waiting   []uint64 // the regions with a mailbox, in the order of their turns
}

// A mailbox holds *machine.Message and these types.
//
//lab:given
type (
	tick struct{}

	request struct {
		command  machine.Command
		callback machine.Callback
	}

	// notice brings the outcome of some background work to the peer that asked for it.
	notice struct {
		peerID uint64
		handle func(*Peer)
	}
)

// mailboxLimit is the length at which a mailbox takes nothing more from outside the store.
//
//lab:given
const mailboxLimit = 1024

// post gives a region a turn on the raft worker, with or without mail.
//
//lab:given
func (r *router) post(regionID uint64, mail ...any) {
	box, waits := r.mailboxes[regionID]
	if !waits {
		r.waiting = append(r.waiting, regionID)
	}
	r.mailboxes[regionID] = append(box, mail...)
}

// offer posts mail unless the mailbox is full.
//
//lab:given
func (r *router) offer(regionID uint64, mail any) (taken bool) {
	if taken = len(r.mailboxes[regionID]) < mailboxLimit; taken {
		r.post(regionID, mail)
	}
	return taken
}

// take removes the mailbox that has waited longest.
//
//lab:given
func (r *router) take() (regionID uint64, mail []any) {
	regionID, r.waiting = r.waiting[0], r.waiting[1:]
	mail = r.mailboxes[regionID]
	delete(r.mailboxes, regionID)
	return regionID, mail
}

// Tick passes one unit of time.
//
//lab:given
func (s *Store) Tick() {
	for _, regionID := range slices.Sorted(maps.Keys(s.peers)) {
		s.router.offer(regionID, tick{})
	}
}

// Receive takes a message from another store. Raft repeats one that finds no room.
//
//lab:given
func (s *Store) Receive(m *machine.Message) { s.router.offer(m.Region, m) }

// Submit takes a command from a client or from the scheduler.
//
//lab:given
func (s *Store) Submit(c machine.Command, callback machine.Callback) {
	if !s.router.offer(c.Region, request{c, callback}) {
		callback(machine.Response{Err: &region.Busy{Region: c.Region, Reason: "its mailbox is full"}})
	}
}

// notify has the raft worker call handle with a peer, unless that peer is gone by then. It is the
// only way in which other workers, the network and the scheduler may reach a peer.
//
//lab:given
func (s *Store) notify(regionID, peerID uint64, handle func(*Peer)) {
	s.router.post(regionID, notice{peerID, handle})
}
