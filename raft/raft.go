package raft

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft/confchange"
	"github.com/flotillakv/flotilla/raft/tracker"
)

// Role is a node's role in its term.
type Role uint8

const (
	Follower Role = iota
	PreCandidate
	Candidate
	Leader
)

func (r Role) String() string {
	switch r {
	case PreCandidate:
		return "pre-candidate"
	case Candidate:
		return "candidate"
	case Leader:
		return "leader"
	default:
		return "follower"
	}
}

// maxNumber bounds the terms, indices and rounds that are believed. Nothing
// counts that far; a message that says so would leave no room to go on.
const maxNumber = 1 << 62

// Node is one member of a group. It is not safe for concurrent use.
type Node struct {
	cfg Config
	id  uint64

	term   uint64
	vote   uint64 // the candidate that got this node's vote in term; 0 if none
	leader uint64 // of term, 0: unknown
	role   Role

	toldFailure bool // log.failed was in a Ready

	// asleep: the clocks below stand still, see quiesce.
	asleep bool
	slept  uint64 // the round that last sent this follower to sleep

	log     log
	tracker tracker.Tracker

	// clock counts ticks. The others count remaining or elapsed ticks.
	clock            uint64
	electionElapsed  int // since the leader was heard, or the last campaign began
	electionTicks    int // the drawn time-out
	heartbeatElapsed int
	promise          int // ticks left without granting votes: a leader was heard
	voteRefusal      int // ticks left without granting votes: perhaps one was, before a restart

	// settled is the last transfer of leadership that the leader of this term has declared
	// finished.
	settled uint64

	leading leading // means something in role Leader only
	asking  asking  // means something in role Follower only

	// voteReady is the Ready that carries a candidate's vote for itself and is not
	// known to be durable; 0 before it was taken and after it was counted.
	voteReady uint64

	// Output that Ready will take.
	messages          []*eraftpb.Message
	messagesAfterSync []*eraftpb.Message
	readStates        []ReadState
	number            uint64 // of the last Ready
	told              told
}

// leading is a leader's state beyond the progress of its followers.
type leading struct {
	// firstIndex is the index of the entry that began this leadership. All
	// entries from there on are of this term; a commit index at or beyond it
	// covers everything that any leader ever committed before.
	firstIndex uint64

	// pendingConf is an index at or beyond the last unapplied configuration change.
	pendingConf uint64

	// uncommittedBytes is the data of entries proposed here and not delivered.
	uncommittedBytes uint64

	// syncPoint is the commit index at the last heartbeat; a learner that has it
	// may become a voter.
	syncPoint uint64

	rounds rounds
	reads  reads

	appendRound  appendRound
	roundOffered bool // since the last Ready

	transfer  transfer
	settled   uint64 // the last transfer that is over
	leaseFrom uint64 // the first round that a lease may stand on

	// offered: this leader's vote ends with the joint configuration, and it has tried a
	// transfer. It tries once; then it leaves, and the others hold an election.
	offered bool

	// parting is the round that ends a leadership which is no longer of the group.
	parting uint64

	// drowsy is the first round that sent the group to sleep; 0: all stay awake.
	drowsy uint64
}

// told is the state as of the last Ready, so that the next reports only changes.
type told struct {
	hard      hardState
	role      RoleState
	confirmed uint64
}

func newNode(cfg Config, s Storage) (*Node, error) {
	hard, conf, err := s.InitialState()
	if err != nil {
		return nil, errors.WithMessage(err, "initial state")
	}
	config, err := confchange.Restore(&conf)
	if err != nil {
		return nil, err
	}
	l, err := openLog(s, hard.Commit, cfg.Applied)
	if err != nil {
		return nil, err
	}
	lastTerm, err := l.term(l.lastIndex())
	if err != nil {
		return nil, errors.WithMessagef(err, "term of the last entry %d", l.lastIndex())
	}
	if hard.Term < lastTerm || hard.Term > maxNumber {
		return nil, errors.Errorf("term %d with a last entry of term %d", hard.Term, lastTerm)
	}
	n := &Node{
		cfg:     cfg,
		id:      cfg.ID,
		term:    hard.Term,
		vote:    hard.Vote,
		log:     l,
		tracker: tracker.New(cfg.MaxInflightMessages, cfg.MaxInflightBytes),
	}
	n.tracker.Switch(config, l.lastIndex()+1, 0)
	if cfg.Restarted && !n.alone() {
		n.voteRefusal = cfg.ElectionTicks
	}
	n.rest()
	n.told.hard = n.hardState()
	n.told.role = n.roleState()
	return n, nil
}

// alone reports whether this node is the only voter, so that no other can have led. It
// checks the log too, because a crash may have reverted the applied configuration.
func (n *Node) alone() bool {
	v := n.tracker.Voters
	return len(v.Outgoing) == 0 && len(v.Incoming) == 1 && v.Incoming[0] == n.id && n.unchangedUpTo(n.log.lastIndex())
}

// rest restarts the clocks of the role and draws a new election time-out.
func (n *Node) rest() {
	n.electionElapsed, n.heartbeatElapsed = 0, 0
	n.electionTicks = n.cfg.ElectionTicks + n.cfg.Rand.IntN(n.cfg.ElectionTicksMax-n.cfg.ElectionTicks)
}

func (n *Node) becomeFollower(term, leader uint64) {
	if term < n.term {
		panic(errors.Errorf("peer %d: term %d falls to %d", n.id, n.term, term))
	}
	if term > n.term {
		n.term, n.vote, n.settled = term, 0, 0
	}
	if n.role == Leader {
		n.stopLeading()
	}
	n.become(Follower, leader)
}

// become changes the role. Reads that were not answered are dropped; Ready.Role
// tells the caller so.
func (n *Node) become(role Role, leader uint64) {
	if role != Leader {
		n.tracker.Force(nil) // each attempt is one of its own
	}
	n.role, n.leader = role, leader
	n.asleep = false
	n.dropReads()
	n.rest()
	if role == Follower {
		n.tracker.Forget()
	} else {
		n.tracker.Follow(n.log.lastIndex()+1, n.clock)
	}
}

// stopLeading clears the leader's state.
func (n *Node) stopLeading() {
	n.leading = leading{rounds: rounds{sent: n.leading.rounds.sent}}
}

func (n *Node) becomeCandidate() {
	n.term++
	n.vote, n.settled = n.id, 0
	n.voteReady = 0
	n.promise = 0 // if there is one left, its leader wants this
	n.become(Candidate, 0)
}

func (n *Node) becomeLeader() {
	n.become(Leader, n.id)
	last := n.log.lastIndex()
	n.leading = leading{
		firstIndex: last + 1,
		// The uncommitted entries may hold a change; the end is a safe bound and costs no scan.
		pendingConf: last,
		syncPoint:   last + 1,
		rounds:      rounds{sent: n.leading.rounds.sent},
	}
	// Only an entry of its own term lets a leader commit those before it.
	n.append(&eraftpb.Entry{})
	n.onPersisted()
}

// Step processes a message from another peer. It returns BadMessage, LogLost or Forked if
// it rejects the message. A late message is ignored without an error.
func (n *Node) Step(m *eraftpb.Message) error {
	if err := n.check(m); err != nil {
		return err
	}
	if m.Term < n.term {
		n.onOldTerm(m)
		return nil
	}
	if n.sleepsThrough(m) || (isVoteRequest(m) && !n.mayAnswer(m)) {
		n.wakeLeader()
		return nil
	}
	if m.Term > n.term {
		n.onNewTerm(m)
	}
	switch m.MsgType {
	case eraftpb.MessageType_MsgRequestVote, eraftpb.MessageType_MsgRequestPreVote:
		n.onVoteRequest(m)
	case eraftpb.MessageType_MsgRequestVoteResponse, eraftpb.MessageType_MsgRequestPreVoteResponse:
		n.onVoteResponse(m)
	case eraftpb.MessageType_MsgAppend, eraftpb.MessageType_MsgHeartbeat, eraftpb.MessageType_MsgSnapshot:
		return n.stepFollower(m)
	case eraftpb.MessageType_MsgAppendResponse, eraftpb.MessageType_MsgHeartbeatResponse:
		return n.stepLeader(m)
	case eraftpb.MessageType_MsgTimeoutNow:
		n.onTimeoutNow(m)
	case eraftpb.MessageType_MsgReadIndex:
		return n.onReadIndex(m)
	case eraftpb.MessageType_MsgReadIndexResp:
		n.onReadIndexResp(m)
	}
	return nil
}

// onNewTerm moves to the message's term, except for a pre-vote request or a granted pre-vote.
func (n *Node) onNewTerm(m *eraftpb.Message) {
	switch m.MsgType {
	case eraftpb.MessageType_MsgRequestPreVote:
		return
	case eraftpb.MessageType_MsgRequestPreVoteResponse:
		if !m.Reject {
			// Granted for the term we would campaign in; we are not in it yet.
			return
		}
	}
	// stepFollower sets the leader, if the message comes from one.
	n.becomeFollower(m.Term, 0)
}

// onOldTerm informs the sender that its term is over. Otherwise a node with a higher term
// than a healthy leader could never rejoin: it would ignore the leader, and get no votes.
func (n *Node) onOldTerm(m *eraftpb.Message) {
	switch m.MsgType {
	case eraftpb.MessageType_MsgAppend, eraftpb.MessageType_MsgHeartbeat, eraftpb.MessageType_MsgSnapshot:
		n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgAppendResponse, To: m.From, Reject: true})
	case eraftpb.MessageType_MsgRequestPreVote:
		n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgRequestPreVoteResponse, To: m.From, Reject: true})
	case eraftpb.MessageType_MsgRequestVoteResponse, eraftpb.MessageType_MsgRequestPreVoteResponse:
		// A rejection. A commit index is valid in every term, and only this voter may know it.
		n.learnCommit(m)
	}
}

// send queues a message that vouches for nothing.
func (n *Node) send(m *eraftpb.Message) {
	n.sign(m)
	if n.messages == nil && n.role == Leader {
		n.messages = make([]*eraftpb.Message, 0, len(n.tracker.Members())) // usually one for each follower
	}
	n.messages = append(n.messages, m)
}

// sendAfterSync queues a message that vouches for the state as of the next Ready.
func (n *Node) sendAfterSync(m *eraftpb.Message) {
	n.sign(m)
	n.messagesAfterSync = append(n.messagesAfterSync, m)
}

func (n *Node) sign(m *eraftpb.Message) {
	m.From = n.id
	if m.Term == 0 {
		m.Term = n.term
	}
}

// hardState is eraftpb.HardState, small.
type hardState struct{ term, vote, commit uint64 }

func (n *Node) hardState() hardState { return hardState{n.term, n.vote, n.log.committed} }

func (n *Node) roleState() RoleState {
	return RoleState{Role: n.role, Term: n.term, Leader: n.leader, Transferee: n.leading.transfer.to, Forced: n.forced()}
}
