package rafttest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
)

// Run tells the story in a file: every command prints what it caused. A breach
// of the Checker is printed too, by every command from then on.
//
//	group voters=(1,2,3) [learners=(4)] [prevote=off] [checkquorum=off] [inflight=N] [inflight-bytes=N]
//	      [message-bytes=N] [uncommitted-bytes=N] [committed-bytes=N] [apply-unpersisted]
//	force ID lost=(N,N)                                           lead without the lost members
//	campaign ID             propose ID data...       read ID name...
//	tick ID [n=N]           timeout ID               pass n=N           tick ID until it campaigns; all, settling
//	ready ID                settle                   elect ID           timeout and settle
//	deliver|drop|repeat [from=ID] [to=ID] [n=N] [backwards]   of what is on its way, in order
//	slow ID                 fast ID                  sync ID [n=N]      hold back, or finish, writes
//	cut from=ID to=ID       isolate ID               heal
//	crash ID [unflushed=N]  restart ID               fail ID
//	copy ID                 set-back ID                           its disk, running or not; a crash, and the copied disk
//	compact ID index=N      make-snapshot ID index=N
//	unreachable ID peer=ID  snapshot-sent ID peer=ID [failed]
//	start ID                                                      a member with nothing, unknown to the others
//	change ID [v4 l5 r3]... [implicit|explicit]                   4 votes, 5 learns, 3 is removed; nothing: leave
//	transfer ID to=N        follower-read ID name...  priority ID is=N
//	quiesce ID [down=(N)]   wake ID                   leader-gone ID leader=N        compactable ID
//	lease ID heard=(N,N)                              stamps of the voters' stores, by id
//	forge from=ID to=ID type=append term=N [index=N] [logterm=N] [commit=N] [entries=(T,T) [conf]] [round=N] [transfer=N] [hint=N] [reject]
//	      [voters=(1,2)]                                        of a snapshot at index and logterm
//	status [ID]             log ID                   flight
//
// The word quiet on a command keeps Readys and messages out of its output.
func Run(t *testing.T, path string) {
	t.Helper()
	RunWith(t, path, func(*datadriven.TestData, *Group, string) {})
}

// RunWith is Run, and shows each command, the group after it, and what was printed.
func RunWith(t *testing.T, path string, after func(d *datadriven.TestData, g *Group, said string)) {
	t.Helper()
	var s story
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		t.Helper()
		said := s.run(t, d)
		after(d, s.group, said)
		return said
	})
}

type story struct {
	group *Group
	conf  string // the first configuration
	out   strings.Builder
}

func (s *story) run(t *testing.T, d *datadriven.TestData) string {
	t.Helper()
	s.out.Reset()
	if d.Cmd == "group" {
		s.open(t, d)
	} else {
		s.group.bare = d.HasArg("quiet")
		s.command(t, d)
	}
	if err := s.group.Checker.Err(); err != nil {
		s.sayf("BREACH: %v", err)
	}
	if s.out.Len() == 0 {
		return "ok\n"
	}
	return s.out.String()
}

func (s *story) sayf(format string, args ...any) { fmt.Fprintf(&s.out, format+"\n", args...) }

func (s *story) open(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	conf := eraftpb.ConfState{Voters: ids(t, d, "voters"), Learners: ids(t, d, "learners")}
	group, err := NewGroup(conf, 1, func(c *raft.Config) {
		c.PreVote = !off(d, "prevote")
		c.CheckQuorum = !off(d, "checkquorum")
		c.ApplyUnpersisted = d.HasArg("apply-unpersisted")
		c.MaxInflightMessages = int(number(t, d, "inflight", uint64(c.MaxInflightMessages)))
		c.MaxInflightBytes = number(t, d, "inflight-bytes", c.MaxInflightBytes)
		c.MaxMessageBytes = number(t, d, "message-bytes", c.MaxMessageBytes)
		c.MaxUncommittedBytes = number(t, d, "uncommitted-bytes", c.MaxUncommittedBytes)
		c.MaxCommittedBytes = number(t, d, "committed-bytes", c.MaxCommittedBytes)
	})
	if err != nil {
		t.Fatal(err)
	}
	group.say = &s.out
	group.Checker.Unpersisted = d.HasArg("apply-unpersisted")
	s.group, s.conf = group, describeConf(conf)
}

func (s *story) command(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	g := s.group
	switch d.Cmd {
	case "settle":
		s.settle(t)
	case "pass":
		s.pass(t, number(t, d, "n", 1))
	case "deliver", "drop", "repeat":
		s.traffic(t, d)
	case "cut":
		g.Cut(number(t, d, "from", 0), number(t, d, "to", 0))
	case "heal":
		g.Heal()
	case "forge":
		s.forge(t, d)
	case "flight":
		for _, m := range g.Flight {
			s.sayf("%s", raft.DescribeMessage(m))
		}
	case "status":
		s.status(t, d)
	case "start":
		id, err := strconv.ParseUint(d.CmdArgs[0].Key, 10, 64)
		if err == nil {
			_, err = g.Add(id, 1)
		}
		s.report(err)
	default:
		s.memberCommand(t, d, s.member(t, d))
	}
}

// memberCommand returns a command whose first word is a member.
func (s *story) memberCommand(t *testing.T, d *datadriven.TestData, m *Member) {
	t.Helper()
	g := s.group
	switch d.Cmd {
	case "slow", "fast":
		m.Slow = d.Cmd == "slow"
	case "crash":
		g.Crash(m, number(t, d, "unflushed", 0))
	case "restart":
		s.report(m.Restart())
	case "copy":
		m.Copy()
	case "set-back":
		g.SetBack(m)
	case "fail":
		m.Storage.Fail = fmt.Errorf("disk of %d: unreadable", m.ID)
	case "compact":
		s.report(m.Storage.Compact(number(t, d, "index", 0)))
	case "make-snapshot":
		s.report(m.Storage.MakeSnapshot(number(t, d, "index", 0)))
	case "isolate":
		g.Isolate(m.ID)
	case "log":
		s.sayf("term=%d vote=%d commit=%d after %d/%d %s", m.Storage.hard.Term, m.Storage.hard.Vote,
			m.Storage.hard.Commit, m.Storage.term, m.Storage.index, raft.DescribeEntries(m.Storage.entries))
	default:
		s.nodeCommand(t, d, m)
		if m.Node != nil {
			g.Checker.OnStep(m)
		}
	}
}

// nodeCommand returns a command to a running node.
func (s *story) nodeCommand(t *testing.T, d *datadriven.TestData, m *Member) {
	t.Helper()
	g := s.group
	switch d.Cmd {
	case "campaign":
		m.Node.Campaign()
	case "tick":
		for range number(t, d, "n", 1) {
			s.group.Tick(m)
		}
	case "timeout":
		s.timeout(m)
	case "elect":
		s.timeout(m)
		s.settle(t)
	case "ready":
		g.Ready(m)
	case "sync":
		g.Finish(m, int(number(t, d, "n", 0)))
	case "propose":
		for _, data := range words(d) {
			index, term, err := m.Node.Propose([]byte(data), nil)
			if err != nil {
				s.sayf("%s: %v", data, err)
			} else {
				s.sayf("%s: %d/%d", data, term, index)
			}
		}
	case "read":
		for _, name := range words(d) {
			s.report(m.Node.ReadIndex([]byte(name)))
		}
	case "unreachable":
		m.Node.ReportUnreachable(number(t, d, "peer", 0))
	case "follower-read":
		for _, name := range words(d) {
			s.report(m.Node.FollowerRead([]byte(name)))
		}
	case "change":
		s.change(t, d, m)
	case "force":
		s.report(m.Node.ForceLead(ids(t, d, "lost")))
	case "transfer":
		s.report(m.Node.TransferLeader(number(t, d, "to", 0)))
	case "priority":
		m.Node.SetPriority(int64(number(t, d, "is", 0)))
	case "quiesce":
		if m.Node.Quiesce(ids(t, d, "down")...) {
			s.sayf("sleeps")
		}
	case "compactable":
		s.sayf("%d, with those that are down %d", m.Node.Compactable(), m.Node.MinMatch())
	case "wake":
		m.Node.Wake()
	case "leader-gone":
		m.Node.LeaderGone(number(t, d, "leader", 0))
	case "lease":
		s.lease(t, d, m)
	case "snapshot-sent":
		m.Node.ReportSnapshot(number(t, d, "peer", 0), !d.HasArg("failed"))
	default:
		d.Fatalf(t, "unknown command %s", d.Cmd)
	}
}

// change proposes what the words say.
func (s *story) change(t *testing.T, d *datadriven.TestData, m *Member) {
	t.Helper()
	cc := new(eraftpb.ConfChangeV2)
	for _, w := range words(d) {
		switch w {
		case "implicit":
			cc.Transition = eraftpb.ConfChangeTransition_Implicit
			continue
		case "explicit":
			cc.Transition = eraftpb.ConfChangeTransition_Explicit
			continue
		}
		kind, known := map[byte]eraftpb.ConfChangeType{
			'v': eraftpb.ConfChangeType_AddNode, 'l': eraftpb.ConfChangeType_AddLearnerNode,
			'r': eraftpb.ConfChangeType_RemoveNode,
		}[w[0]]
		id, err := strconv.ParseUint(w[1:], 10, 64)
		if !known || err != nil {
			d.Fatalf(t, "change %s", w)
		}
		cc.Changes = append(cc.Changes, &eraftpb.ConfChangeSingle{ChangeType: kind, NodeId: id})
	}
	index, term, err := m.Node.ProposeConfChange(cc)
	if err != nil {
		s.sayf("%v", err)
		return
	}
	s.sayf("%d/%d", term, index)
}

// lease says from when the lease of a sleeping leader counts.
func (s *story) lease(t *testing.T, d *datadriven.TestData, m *Member) {
	t.Helper()
	stamps, conf := ids(t, d, "heard"), m.Conf()
	from := m.Node.QuiescentLease(func(peer uint64) uint64 {
		return stamps[slices.Index(conf.Voters, peer)]
	})
	s.sayf("since %d", from)
}

func (s *story) report(err error) {
	if err != nil {
		s.sayf("%v", err)
	}
}

func (s *story) settle(t *testing.T) {
	t.Helper()
	s.report(s.group.Settle())
}

// timeout passes time at one member until it campaigns, or clearly will not.
func (s *story) timeout(m *Member) {
	term, role := m.Node.Term(), m.Node.Role()
	for range 2 * 20 {
		s.group.Tick(m)
		if m.Node.Role() != role || m.Node.Term() != term {
			return
		}
	}
	s.sayf("%d did not campaign", m.ID)
}

// pass passes time everywhere.
func (s *story) pass(t *testing.T, n uint64) {
	t.Helper()
	for range n {
		for _, m := range s.group.Members {
			if m.Node != nil {
				s.group.Tick(m)
			}
		}
		s.settle(t)
	}
}

func (s *story) traffic(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	from, to := number(t, d, "from", 0), number(t, d, "to", 0)
	left := number(t, d, "n", 1<<20)
	g := s.group
	var taken, kept []*eraftpb.Message
	for _, m := range g.Flight {
		if left > 0 && (from == 0 || from == m.From) && (to == 0 || to == m.To) {
			taken = append(taken, m)
			left--
		} else {
			kept = append(kept, m)
		}
	}
	g.Flight = kept
	if d.HasArg("backwards") {
		slices.Reverse(taken)
	}
	for _, m := range taken {
		switch d.Cmd {
		case "deliver":
			g.Deliver(m)
		case "drop":
			g.sayf("drop %s", raft.DescribeMessage(m))
		case "repeat":
			g.Flight = append(g.Flight, m, m)
		}
	}
}

var forged = map[string]eraftpb.MessageType{
	"append": eraftpb.MessageType_MsgAppend, "accepted": eraftpb.MessageType_MsgAppendResponse,
	"heartbeat": eraftpb.MessageType_MsgHeartbeat, "heard": eraftpb.MessageType_MsgHeartbeatResponse,
	"vote": eraftpb.MessageType_MsgRequestVote, "voted": eraftpb.MessageType_MsgRequestVoteResponse,
	"pre-vote": eraftpb.MessageType_MsgRequestPreVote, "pre-voted": eraftpb.MessageType_MsgRequestPreVoteResponse,
	"snapshot": eraftpb.MessageType_MsgSnapshot, "propose": eraftpb.MessageType_MsgPropose,
	"hup": eraftpb.MessageType_MsgHup, "campaign-now": eraftpb.MessageType_MsgTimeoutNow,
	"read-index": eraftpb.MessageType_MsgReadIndex, "read-index-is": eraftpb.MessageType_MsgReadIndexResp,
}

func (s *story) forge(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	var kind string
	d.ScanArgs(t, "type", &kind)
	msgType, known := forged[kind]
	if !known {
		d.Fatalf(t, "no message %s", kind)
	}
	m := &eraftpb.Message{
		MsgType: msgType, From: number(t, d, "from", 0), To: number(t, d, "to", 0),
		Term: number(t, d, "term", 0), Index: number(t, d, "index", 0), LogTerm: number(t, d, "logterm", 0),
		Commit: number(t, d, "commit", 0), RejectHint: number(t, d, "hint", 0), Reject: d.HasArg("reject"),
	}
	entryType, data := eraftpb.EntryType_EntryNormal, []byte("forged")
	if d.HasArg("conf") {
		cc := eraftpb.ConfChangeV2{Changes: []*eraftpb.ConfChangeSingle{
			{ChangeType: eraftpb.ConfChangeType_AddLearnerNode, NodeId: 9},
		}}
		entryType, data = eraftpb.EntryType_EntryConfChangeV2, marshal(t, &cc)
	}
	for i, term := range ids(t, d, "entries") {
		m.Entries = append(m.Entries, &eraftpb.Entry{
			Index: m.Index + 1 + uint64(i), Term: term, EntryType: entryType, Data: data,
		})
	}
	if msgType == eraftpb.MessageType_MsgSnapshot && m.Index > 0 {
		conf := s.group.Members[0].Storage.conf
		if d.HasArg("voters") {
			conf.Voters = ids(t, d, "voters")
		}
		m.Snapshot = &eraftpb.Snapshot{Metadata: &eraftpb.SnapshotMetadata{Index: m.Index, Term: m.LogTerm, ConfState: &conf}}
		m.Index, m.LogTerm = 0, 0
	}
	for _, key := range []string{"round", "transfer"} { // numbered in the same way
		if d.HasArg(key) {
			m.Context = raft.EncodeRound(number(t, d, key, 0))
		}
	}
	if d.HasArg("life") { // of a question
		m.Context = append(raft.EncodeRound(number(t, d, "life", 0)), m.Context...)
	}
	s.group.Step(s.group.Member(m.To), m)
}

func marshal(t *testing.T, cc *eraftpb.ConfChangeV2) []byte {
	t.Helper()
	data, err := cc.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func (s *story) status(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	only := words(d)
	for _, m := range s.group.Members {
		if len(only) > 0 && !slices.Contains(only, strconv.FormatUint(m.ID, 10)) {
			continue
		}
		if m.Node == nil {
			s.sayf("%d down", m.ID)
			continue
		}
		st := m.Node.Status()
		s.sayf("%d %v term %d leader %d: applied %d committed %d durable %d last %d",
			st.ID, st.Role, st.Term, st.Leader, st.Applied, st.Committed, st.Durable, st.LastIndex)
		if m.Node.Quiesced() {
			s.sayf("  asleep")
		}
		if conf := describeConf(m.Conf()); conf != s.conf {
			s.sayf("  %s", conf)
		}
		for _, p := range st.Progress {
			if p.ID != m.ID {
				s.sayf("  %d %v match %d next %d inflight %d paused %t", p.ID, p.State, p.Match, p.Next, p.Inflight, p.Paused)
			}
		}
	}
}

// describeConf leaves out what is empty.
func describeConf(c eraftpb.ConfState) string {
	out := fmt.Sprintf("voters %v", c.Voters)
	for _, part := range []struct {
		name string
		ids  []uint64
	}{{"outgoing", c.VotersOutgoing}, {"learners", c.Learners}, {"next learners", c.LearnersNext}} {
		if len(part.ids) > 0 {
			out += fmt.Sprintf(" %s %v", part.name, part.ids)
		}
	}
	if c.AutoLeave {
		out += " auto leave"
	}
	return out
}

func (s *story) member(t *testing.T, d *datadriven.TestData) *Member {
	t.Helper()
	if len(d.CmdArgs) > 0 {
		if id, err := strconv.ParseUint(d.CmdArgs[0].Key, 10, 64); err == nil {
			if m := s.group.Member(id); m != nil {
				return m
			}
		}
	}
	d.Fatalf(t, "%s: no such member", d.Cmd)
	return nil
}

// words returns the arguments without a value, but for the member and quiet.
func words(d *datadriven.TestData) (out []string) {
	for i, a := range d.CmdArgs {
		if len(a.Vals) == 0 && a.Key != "quiet" && (i > 0 || d.Cmd == "status") {
			out = append(out, a.Key)
		}
	}
	return out
}

func off(d *datadriven.TestData, key string) bool {
	a, ok := d.Arg(key)
	return ok && len(a.Vals) == 1 && a.Vals[0] == "off"
}

func number(t *testing.T, d *datadriven.TestData, key string, absent uint64) uint64 {
	t.Helper()
	d.MaybeScanArgs(t, key, &absent)
	return absent
}

func ids(t *testing.T, d *datadriven.TestData, key string) (out []uint64) {
	t.Helper()
	a, ok := d.Arg(key)
	if !ok {
		return nil
	}
	for _, v := range a.Vals {
		id, err := strconv.ParseUint(v, 10, 64)
		if err != nil {
			d.Fatalf(t, "%s: %v", key, err)
		}
		out = append(out, id)
	}
	return out
}
