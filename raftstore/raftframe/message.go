package raftframe

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
)

// Message is an append of normal entries, or the acknowledgement of an append, between two voters.
type Message struct {
	Region, ConfVer, Version uint64
	From, FromStore          uint64
	To, ToStore              uint64

	Append                       bool // otherwise it is an acknowledgement
	Term, LogTerm, Index, Commit uint64
	Entries                      []*eraftpb.Entry
}

// Raft returns the message as Raft takes it.
func (m *Message) Raft() eraftpb.Message {
	kind := eraftpb.MessageType_MsgAppendResponse
	if m.Append {
		kind = eraftpb.MessageType_MsgAppend
	}
	return eraftpb.Message{MsgType: kind, From: m.From, To: m.To, Term: m.Term, LogTerm: m.LogTerm, Index: m.Index, Commit: m.Commit, Entries: m.Entries}
}

// Expand returns the message in its general form.
func (m *Message) Expand() *raft_serverpb.RaftMessage {
	return &raft_serverpb.RaftMessage{
		RegionId:    m.Region,
		RegionEpoch: &metapb.RegionEpoch{ConfVer: m.ConfVer, Version: m.Version},
		FromPeer:    &metapb.Peer{Id: m.From, StoreId: m.FromStore},
		ToPeer:      &metapb.Peer{Id: m.To, StoreId: m.ToStore},
		Message:     new(m.Raft()),
	}
}

// maxEntries and maxBytes limit the entries of a compact append. A larger one would gain nothing,
// and its data would be copied more often.
const (
	maxEntries = 64
	maxBytes   = 8 << 10
)

// These are typical sizes of a RaftMessage without entries, and of an entry without data.
const (
	envelopeBytes = 50
	entryBytes    = 12
)

// Size returns about how many bytes m takes in its general form, and whether it has a compact one.
func Size(m *raft_serverpb.RaftMessage) (bytes int, compact bool) {
	if !plainEnvelope(m) || !plainMessage(m.Message) {
		return m.Size(), false
	}
	for i, e := range m.Message.Entries {
		if e == nil || e.EntryType != eraftpb.EntryType_EntryNormal || e.Term != m.Message.Term || e.Index != m.Message.Index+1+uint64(i) ||
			e.SyncLog || len(e.Context)+len(e.XXX_unrecognized) > 0 {
			return m.Size(), false
		}
		bytes += len(e.Data) + entryBytes
	}
	if bytes > maxBytes {
		return m.Size(), false
	}
	return bytes + envelopeBytes, true
}

func plainEnvelope(m *raft_serverpb.RaftMessage) bool {
	return m.Message != nil && plainPeer(m.FromPeer, m.Message.From) && plainPeer(m.ToPeer, m.Message.To) &&
		m.RegionEpoch != nil && !m.IsTombstone && m.MergeTarget == nil && m.ExtraMsg == nil && m.DiskUsage == 0 &&
		len(m.StartKey)+len(m.EndKey)+len(m.ExtraCtx)+len(m.XXX_unrecognized)+len(m.RegionEpoch.XXX_unrecognized) == 0
}

func plainPeer(p *metapb.Peer, id uint64) bool {
	return p != nil && p.Id == id && p.Role == metapb.PeerRole_Voter && !p.IsWitness && len(p.XXX_unrecognized) == 0
}

func plainMessage(m *eraftpb.Message) bool {
	if m.Reject || m.Snapshot != nil || m.RejectHint|m.RequestSnapshot|m.DeprecatedPriority != 0 || m.Priority != 0 ||
		len(m.Context)+len(m.XXX_unrecognized) > 0 {
		return false
	}
	if m.MsgType == eraftpb.MessageType_MsgAppend {
		return len(m.Entries) <= maxEntries
	}
	return m.MsgType == eraftpb.MessageType_MsgAppendResponse && m.LogTerm|m.Commit == 0 && len(m.Entries) == 0
}
