package raftstore

import (
	"sync"

	"github.com/flotillakv/flotilla/raftstore/peer"
)

// mailbox holds the messages for one peer until its worker's next round.
type mailbox struct {
	mu       sync.Mutex
	messages []peer.Msg
	raft     int  // how many of the messages came from the network
	queued   bool // the member is scheduled
	closed   bool
}

// delivery is the result of putting a message into a mailbox.
type delivery uint8

const (
	delivered      delivery = iota
	deliveredFirst          // the caller must schedule the member
	dropped                 // too many messages from the network
	refused                 // the peer is gone
)

// put adds a message. The mailbox holds at most maxRaft messages from the network.
func (b *mailbox) put(m peer.Msg, fromNetwork bool, maxRaft int) delivery {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.closed:
		return refused
	case fromNetwork && b.raft >= maxRaft:
		return dropped
	}
	if fromNetwork {
		b.raft++
	}
	b.messages = append(b.messages, m)
	if b.queued {
		return delivered
	}
	b.queued = true
	return deliveredFirst
}

// take removes and returns all messages. The mailbox reuses the memory of spare.
func (b *mailbox) take(spare []peer.Msg) []peer.Msg {
	clear(spare)
	b.mu.Lock()
	defer b.mu.Unlock()
	messages := b.messages
	b.messages, b.raft, b.queued = spare[:0], 0, false
	return messages
}

// trim frees the memory of an empty mailbox.
func (b *mailbox) trim() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.messages) == 0 {
		b.messages = nil
	}
}

// close closes the mailbox and returns the remaining messages.
func (b *mailbox) close() []peer.Msg {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	messages := b.messages
	b.messages = nil
	return messages
}
