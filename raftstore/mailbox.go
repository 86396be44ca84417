package raftstore

import (
	"sync"

	"github.com/flotillakv/flotilla/raftstore/peer"
)

// mailbox holds the messages for one peer until its worker's next round.
type mailbox struct {
	mu       sync.Mutex
	messages []peer.Msg
	raft     int  // of letters: messages from the network
	queued   bool // the worker knows of the letters
	closed   bool
}

// delivery is what became of a msg.
type delivery uint8

const (
	delivered      delivery = iota
	deliveredFirst          // and the worker must be told
	dropped                 // too many of its kind
	refused                 // the peer is gone
)

// put adds a msg; at most maxRaft of them come from the network.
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

// take empties the mailbox; spare becomes its next memory.
func (b *mailbox) take(spare []peer.Msg) []peer.Msg {
	clear(spare)
	b.mu.Lock()
	defer b.mu.Unlock()
	messages := b.messages
	b.messages, b.raft, b.queued = spare[:0], 0, false
	return messages
}

// trim gives back memory that is only room for more.
func (b *mailbox) trim() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.messages) == 0 {
		b.messages = nil
	}
}

// close refuses what comes and returns what is left.
func (b *mailbox) close() []peer.Msg {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	messages := b.messages
	b.messages = nil
	return messages
}
