package raftstore

import (
	"sync"

	"github.com/flotillakv/flotilla/raftstore/peer"
)

// mailbox holds the messages for one peer until its worker's next round.
type mailbox struct {
	mu      sync.Mutex
	letters []peer.Msg
	raft    int  // of letters: messages from the network
	queued  bool // the worker knows of the letters
	closed  bool
}

// delivery is what became of a letter.
type delivery uint8

const (
	delivered      delivery = iota
	deliveredFirst          // and the worker must be told
	dropped                 // too many of its kind
	refused                 // the peer is gone
)

// put adds a letter; at most maxRaft of them come from the network.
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
	b.letters = append(b.letters, m)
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
	letters := b.letters
	b.letters, b.raft, b.queued = spare[:0], 0, false
	return letters
}

// trim gives back memory that is only room for more.
func (b *mailbox) trim() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.letters) == 0 {
		b.letters = nil
	}
}

// close refuses what comes and returns what is left.
func (b *mailbox) close() []peer.Msg {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	letters := b.letters
	b.letters = nil
	return letters
}
