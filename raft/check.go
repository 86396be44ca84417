package raft

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// check rejects a message that no correct peer sends, before any state changes. A message
// that passes may still be late, repeated or out of order.
func (n *Node) check(m *eraftpb.Message) error {
	if m == nil {
		return &BadMessage{Peer: n.id, Why: "no message"}
	}
	why := n.flaw(m)
	if why == "" {
		return nil
	}
	return n.refuse(m, "%s", why)
}

func (n *Node) refuse(m *eraftpb.Message, format string, args ...any) error {
	return &BadMessage{Peer: n.id, From: m.From, Type: m.MsgType, Why: fmt.Sprintf(format, args...)}
}

// flaw returns why a message is invalid, or "" if it is valid.
func (n *Node) flaw(m *eraftpb.Message) string {
	switch {
	case m.To != n.id:
		return fmt.Sprintf("addressed to %d", m.To)
	case m.From == 0 || m.From == n.id:
		return "the sender is missing or is this peer"
	case m.Term == 0 || m.Term > maxNumber || m.LogTerm > m.Term:
		return fmt.Sprintf("term %d with a log of term %d", m.Term, m.LogTerm)
	case m.Index > maxNumber || m.RejectHint > maxNumber || m.Commit > maxNumber:
		return fmt.Sprintf("index %d, hint %d, commit %d", m.Index, m.RejectHint, m.Commit)
	}
	switch m.MsgType {
	case eraftpb.MessageType_MsgAppend:
		return flawOfEntries(m.Index, m.LogTerm, m.Term, m.Entries)
	case eraftpb.MessageType_MsgSnapshot:
		return flawOfSnapshot(m)
	case eraftpb.MessageType_MsgHeartbeat, eraftpb.MessageType_MsgHeartbeatResponse:
		if _, ok := DecodeRound(m.Context); !ok {
			return fmt.Sprintf("a round of %d bytes", len(m.Context))
		}
		return ""
	case eraftpb.MessageType_MsgRequestVote, eraftpb.MessageType_MsgRequestPreVote,
		eraftpb.MessageType_MsgRequestVoteResponse, eraftpb.MessageType_MsgRequestPreVoteResponse,
		eraftpb.MessageType_MsgAppendResponse:
		if _, ok := decodeTransfer(m.Context); !ok && len(m.Context) > 0 {
			return fmt.Sprintf("a transfer of %d bytes", len(m.Context))
		}
		return ""
	case eraftpb.MessageType_MsgTimeoutNow:
		if _, ok := decodeTransfer(m.Context); !ok {
			return fmt.Sprintf("a transfer of %d bytes", len(m.Context))
		}
		return ""
	case eraftpb.MessageType_MsgReadIndex, eraftpb.MessageType_MsgReadIndexResp:
		if _, _, ok := decodeQuestion(m.Context); !ok {
			return fmt.Sprintf("a question of %d bytes", len(m.Context))
		}
		return ""
	default:
		return "peers do not send this to each other"
	}
}

// flawOfEntries checks entries that follow the given index and term: they must have no
// gap, and terms that neither decrease nor exceed highest.
func flawOfEntries(index, term, highest uint64, entries []*eraftpb.Entry) string {
	for _, e := range entries {
		index++
		switch {
		case e == nil:
			return fmt.Sprintf("no entry at %d", index)
		case e.Index != index:
			return fmt.Sprintf("entry %d where %d belongs", e.Index, index)
		case e.Term < term || e.Term == 0 || e.Term > highest:
			return fmt.Sprintf("entry %d of term %d after term %d", index, e.Term, term)
		}
		term = e.Term
	}
	return ""
}

func flawOfSnapshot(m *eraftpb.Message) string {
	meta := m.GetSnapshot().GetMetadata()
	if meta.GetIndex() == 0 || meta.GetIndex() > maxNumber || meta.GetTerm() == 0 || meta.GetTerm() > m.Term {
		return fmt.Sprintf("a snapshot at index %d of term %d", meta.GetIndex(), meta.GetTerm())
	}
	if len(meta.GetConfState().GetVoters()) == 0 {
		return "a snapshot without voters"
	}
	return ""
}
