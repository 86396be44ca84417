package raftstore

import (
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raftstore/peer"
)

// pending counts unanswered requests, so that they can be limited.
type pending struct {
	writes atomic.Int64
	bytes  atomic.Int64
	reads  atomic.Int64
}

// storePending counts the pending requests and messages of all regions.
type storePending struct {
	pending
	messages atomic.Int64 // bytes of entries from other stores
}

// addWrite reserves room for a write and reports whether there was any.
func (p *pending) addWrite(bytes, maxWrites, maxBytes int64) bool {
	writes, total := p.writes.Add(1), p.bytes.Add(bytes)
	if writes > maxWrites || total > maxBytes {
		p.removeWrite(bytes)
		return false
	}
	return true
}

func (p *pending) removeWrite(bytes int64) {
	p.writes.Add(-1)
	p.bytes.Add(-bytes)
}

// addRead reserves room for a read and reports whether there was any.
func (p *pending) addRead(maxReads int64) bool {
	if p.reads.Add(1) > maxReads {
		p.reads.Add(-1)
		return false
	}
	return true
}

// entryBytes returns the size of an append's entries. The rest of a message is too small to count.
func entryBytes(m *eraftpb.Message) (n int64) {
	if m.GetMsgType() != eraftpb.MessageType_MsgAppend {
		return 0
	}
	for _, e := range m.Entries {
		n += int64(len(e.Data) + len(e.Context))
	}
	return n
}

// addMessage reserves room for a Raft message and reports whether there was any.
func (p *storePending) addMessage(m *eraftpb.Message, maxBytes int64) bool {
	bytes := entryBytes(m)
	if bytes > 0 && p.messages.Add(bytes) > maxBytes {
		p.messages.Add(-bytes)
		return false
	}
	return true
}

func (p *storePending) removeMessage(m *eraftpb.Message) {
	if bytes := entryBytes(m); bytes > 0 {
		p.messages.Add(-bytes)
	}
}

// removeMessages releases the room of the Raft messages among messages.
func (p *storePending) removeMessages(messages []peer.Msg) {
	for _, msg := range messages {
		if m, ok := msg.(peer.RaftMessage); ok {
			p.removeMessage(m.Message.GetMessage())
		}
	}
}

func (p *pending) removeRead() { p.reads.Add(-1) }

// Waiting returns the bytes of this store's unanswered proposals, and the bytes of entries
// that wait in mailboxes or for the log's disk.
func (s *Store) Waiting() (writes, messages int64) {
	return s.pending.bytes.Load(), s.pending.messages.Load() + s.logWriter.Waiting()
}
