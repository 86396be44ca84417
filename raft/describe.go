package raft

import (
	"fmt"
	"strings"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// The descriptions are for people: stories, traces, logs. A place in the log is
// term/index. Data is shown by its size only, since it is the user's.

// DescribeEntry returns an entry in a few characters.
func DescribeEntry(e *eraftpb.Entry) string {
	place := fmt.Sprintf("%d/%d", e.GetTerm(), e.GetIndex())
	switch {
	case e.GetEntryType() != eraftpb.EntryType_EntryNormal:
		return place + " conf"
	case len(e.GetData()) == 0:
		return place + " empty"
	default:
		return fmt.Sprintf("%s %dB", place, len(e.GetData()))
	}
}

// DescribeEntries returns a list of entries.
func DescribeEntries(entries []*eraftpb.Entry) string {
	parts := make([]string, len(entries))
	for i, e := range entries {
		parts[i] = DescribeEntry(e)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// DescribeMessage returns a message on one line.
func DescribeMessage(m *eraftpb.Message) string {
	return fmt.Sprintf("%d->%d term %d %s", m.GetFrom(), m.GetTo(), m.GetTerm(), describeBody(m))
}

func describeBody(m *eraftpb.Message) string {
	answer := func(what string) string {
		if m.GetReject() {
			return what + " no"
		}
		return what + " yes"
	}
	round, _ := DecodeRound(m.GetContext())
	switch m.GetMsgType() {
	case eraftpb.MessageType_MsgAppend:
		return fmt.Sprintf("append after %d/%d %s commit %d",
			m.GetLogTerm(), m.GetIndex(), DescribeEntries(m.GetEntries()), m.GetCommit())
	case eraftpb.MessageType_MsgAppendResponse:
		if m.GetReject() {
			return fmt.Sprintf("rejected %d, perhaps %d/%d", m.GetIndex(), m.GetLogTerm(), m.GetRejectHint())
		}
		return fmt.Sprintf("accepted %d", m.GetIndex())
	case eraftpb.MessageType_MsgHeartbeat:
		return fmt.Sprintf("heartbeat round %d commit %d", round, m.GetCommit()) + describeSleep(m)
	case eraftpb.MessageType_MsgHeartbeatResponse:
		if m.GetIndex() > 0 {
			return fmt.Sprintf("asleep since round %d", round)
		}
		return fmt.Sprintf("heard round %d", round)
	case eraftpb.MessageType_MsgRequestVote:
		if transfer, ok := decodeTransfer(m.GetContext()); ok {
			return fmt.Sprintf("vote? for transfer %d, log ends %d/%d", transfer, m.GetLogTerm(), m.GetIndex())
		}
		return fmt.Sprintf("vote? log ends %d/%d", m.GetLogTerm(), m.GetIndex())
	case eraftpb.MessageType_MsgTimeoutNow:
		transfer, _ := decodeTransfer(m.GetContext())
		return fmt.Sprintf("campaign now, transfer %d", transfer)
	case eraftpb.MessageType_MsgReadIndex:
		_, number, _ := decodeQuestion(m.GetContext())
		return fmt.Sprintf("read index? question %d", number)
	case eraftpb.MessageType_MsgReadIndexResp:
		_, number, _ := decodeQuestion(m.GetContext())
		return fmt.Sprintf("read index %d, question %d", m.GetIndex(), number)
	case eraftpb.MessageType_MsgRequestPreVote:
		return fmt.Sprintf("pre-vote? log ends %d/%d", m.GetLogTerm(), m.GetIndex())
	case eraftpb.MessageType_MsgRequestVoteResponse:
		return answer("vote")
	case eraftpb.MessageType_MsgRequestPreVoteResponse:
		return answer("pre-vote")
	case eraftpb.MessageType_MsgSnapshot:
		meta := m.GetSnapshot().GetMetadata()
		return fmt.Sprintf("snapshot at %d/%d", meta.GetTerm(), meta.GetIndex())
	default:
		return m.GetMsgType().String()
	}
}

func describeSleep(m *eraftpb.Message) (out string) {
	if m.GetRejectHint() > 0 {
		out += fmt.Sprintf(" transfer %d over", m.GetRejectHint())
	}
	if m.GetIndex() > 0 {
		out += fmt.Sprintf(" sleep at %d/%d", m.GetLogTerm(), m.GetIndex())
	}
	return out
}

// String returns the Ready on one line, without what is empty.
func (rd Ready) String() string {
	parts := []string{fmt.Sprintf("ready %d:", rd.Number)}
	add := func(format string, args ...any) { parts = append(parts, fmt.Sprintf(format, args...)) }
	if rd.Role != nil {
		add("%v", *rd.Role)
	}
	if rd.HardState != nil {
		add("state term=%d vote=%d commit=%d", rd.HardState.Term, rd.HardState.Vote, rd.HardState.Commit)
	}
	if rd.Snapshot != nil {
		add("install %d/%d", rd.Snapshot.GetMetadata().GetTerm(), rd.Snapshot.GetMetadata().GetIndex())
	}
	if len(rd.Entries) > 0 {
		add("write %s", DescribeEntries(rd.Entries))
	}
	if rd.MustSync {
		add("sync")
	}
	if len(rd.Committed) > 0 {
		add("apply %s", DescribeEntries(rd.Committed))
	}
	for _, r := range rd.Reads {
		add("read %q at %d", r.Context, r.Index)
	}
	if rd.SentRound > 0 {
		add("sent round %d", rd.SentRound)
	}
	if rd.ConfirmedRound > 0 {
		add("confirmed round %d", rd.ConfirmedRound)
	}
	if rd.Err != nil {
		add("failed: %v", rd.Err)
	}
	return strings.Join(parts, " ")
}

func (r RoleState) String() string {
	out := fmt.Sprintf("%v term %d leader %d", r.Role, r.Term, r.Leader)
	if r.Transferee != 0 {
		out += fmt.Sprintf(" transferring to %d", r.Transferee)
	}
	return out
}
