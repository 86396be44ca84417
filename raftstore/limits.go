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
func entryBytes(msg peer.Msg) (n int64) {
	var entries []*eraftpb.Entry
	if m, ok := msg.(peer.Compact); ok {
		entries = m.Message.Entries
	} else if m, ok := msg.(peer.RaftMessage); ok && m.Message.GetMessage().GetMsgType() == eraftpb.MessageType_MsgAppend {
		entries = m.Message.Message.Entries
	}
	for _, e := range entries {
		n += int64(len(e.Data) + len(e.Context))
	}
	return n
}

// addMessage reserves room for the entries of a Raft message and reports whether there was any.
func (p *storePending) addMessage(bytes, maxBytes int64) bool {
	if p.messages.Add(bytes) > maxBytes {
		p.messages.Add(-bytes)
		return false
	}
	return true
}

// removeMessages releases the room of the Raft messages among messages.
func (p *storePending) removeMessages(messages ...peer.Msg) {
	for _, msg := range messages {
		if bytes := entryBytes(msg); bytes > 0 {
			p.messages.Add(-bytes)
		}
	}
}

func (p *pending) removeRead() { p.reads.Add(-1) }

// Waiting returns the bytes of this store's unanswered proposals, and the bytes of entries
// that wait in mailboxes or for the log's disk.
func (s *Store) Waiting() (writes, messages int64) {
	return s.pending.bytes.Load(), s.pending.messages.Load() + s.logWriter.Waiting()
}
