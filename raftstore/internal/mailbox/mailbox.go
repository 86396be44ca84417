package mailbox

import (
	"sync"

	"github.com/flotillakv/flotilla/raftstore/peer"
)

// Box is the mailbox of one peer. The zero value is open and empty.
//
// INVARIANT: unless the peer is scheduled, every message is of a kind in canWait.
type Box struct {
	mu        sync.Mutex
	messages  []peer.Msg
	raft      int32        // how many of the messages came from the network
	canWait   peer.Routine // kinds that do not schedule the peer
	waiting   peer.Routine // kinds that are here and have not scheduled it
	scheduled bool
	closed    bool
}

// Delivery is the result of putting a message into a mailbox.
type Delivery uint8

// The results of Put.
const (
	Delivered Delivery = iota
	Due                // the caller must schedule the peer
	Dropped            // too many messages from the network
	Refused            // the peer is gone
)

// Put adds a message. The mailbox holds at most maxRaft messages from the network.
func (b *Box) Put(m peer.Msg, fromNetwork bool, maxRaft int) Delivery {
	kind := peer.RoutineOf(m)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.closed:
		return Refused
	case fromNetwork && int(b.raft) >= maxRaft:
		return Dropped
	}
	if fromNetwork {
		b.raft++
	}
	b.messages = append(b.messages, m)
	switch {
	case b.scheduled:
		return Delivered
	case kind&b.canWait != 0 && int(b.raft) < maxRaft/2:
		b.waiting |= kind
		return Delivered
	}
	b.scheduled = true
	return Due
}

// LetWait sets the kinds of messages that do not schedule the peer. It reports whether the caller
// must schedule the peer, because a message is here that can no longer wait.
func (b *Box) LetWait(kinds peer.Routine) (due bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.canWait = kinds
	due = !b.scheduled && b.waiting&^kinds != 0
	b.scheduled = b.scheduled || due
	return due
}

// Take removes all messages and appends them to list.
func (b *Box) Take(list []peer.Msg) []peer.Msg {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.take(list)
}

// TakeWaiting is like Take, but takes nothing if the peer is scheduled.
func (b *Box) TakeWaiting(list []peer.Msg) []peer.Msg {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.scheduled {
		return list
	}
	return b.take(list)
}

// keepMessages bounds the memory that an empty mailbox keeps.
const keepMessages = 256

func (b *Box) take(list []peer.Msg) []peer.Msg {
	list = append(list, b.messages...)
	clear(b.messages)
	if b.messages = b.messages[:0]; cap(b.messages) > keepMessages {
		b.messages = nil
	}
	b.raft, b.waiting, b.scheduled = 0, 0, false
	return list
}

// Trim frees the memory of an empty mailbox.
func (b *Box) Trim() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.messages) == 0 {
		b.messages = nil
	}
}

// Close closes the mailbox and returns the remaining messages.
func (b *Box) Close() []peer.Msg {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	messages := b.messages
	b.messages, b.waiting = nil, 0
	return messages
}
