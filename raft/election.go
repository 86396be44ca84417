package raft

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft/quorum"
)

// An election:
//
//  1. A follower has not heard a leader for its drawn time-out, or is told to
//     Campaign. It must be a voter, must know its configuration (no change in
//     the log is committed and not applied), and must not be refusing votes.
//  2. With PreVote it asks the voters whether they would vote for it in the next term. No
//     term changes. Only a quorum of yes lets it go on.
//  3. It raises its term, votes for itself and asks for votes. The requests
//     wait for the sync, because they tell others of that vote; and the vote
//     counts when the sync is done (onVotePersisted).
//  4. A voter says yes once a term, to a log at least as good as its own, and
//     only if no leader has been heard for ElectionTicks, unless that leader is
//     gone or wants it. The yes waits for the sync too.
//  5. With a quorum it is leader and appends an empty entry of its term.
//
// Requests and refusals also say how far their sender knows the log to be committed
// (learnCommit). A commit index is not durable for its own sake. A node that has lost it
// may need the vote of a member that has a longer log and knows of its own demotion.
// Neither could be elected.

// refusesVotes reports whether this node may have promised a leader not to vote for
// another node yet: one was heard within the shortest time-out, or was perhaps heard
// before a restart. A leader's lease stands on this promise.
func (n *Node) refusesVotes() bool {
	return n.role == Leader || n.promise > 0 || n.voteRefusal > 0
}

// mayAnswer reports whether a vote request of this term or a later one is considered. It
// drops the promise to the leader if the leader itself campaigns in a later term, perhaps
// after a restart, or has started a transfer to the candidate.
func (n *Node) mayAnswer(m *eraftpb.Message) bool {
	if m.From == n.leader && m.Term > n.term {
		n.leaderGone(m.From)
	}
	if n.isWanted(m) {
		n.promise = 0
		return true
	}
	return !n.refusesVotes()
}

// leaderGone forgets a leader that is known to have stopped leading.
func (n *Node) leaderGone(leader uint64) {
	if leader == 0 || n.leader != leader || n.role != Follower {
		return
	}
	n.promise = 0
	n.becomeFollower(n.term, 0)
	n.standSoon()
}

// standSoon shortens the time-out: there is no leader to wait for, only other candidates
// to make way for.
func (n *Node) standSoon() {
	if n.electionTicks >= n.cfg.ElectionTicks {
		n.electionTicks -= n.cfg.ElectionTicks
	}
}

// mayCampaign reports whether this node can stand for election at all.
func (n *Node) mayCampaign() bool { return n.tracker.Voters.Contains(n.id) && n.readyToCampaign() }

// readyToCampaign is mayCampaign for a node that needs no vote of its own.
func (n *Node) readyToCampaign() bool {
	return n.role != Leader &&
		n.log.snapshot == nil && n.log.failed == nil && n.term < maxNumber && n.knowsConfiguration()
}

// knowsConfiguration reports whether no configuration change is committed and not yet
// applied. With one pending, votes would be counted by a configuration that is no longer
// in force, and two leaders could be elected in one term.
func (n *Node) knowsConfiguration() bool { return n.unchangedUpTo(n.log.committed) }

// unchangedUpTo reports whether no entry after the applied ones, and none beyond last,
// changes the configuration.
func (n *Node) unchangedUpTo(last uint64) bool {
	const pageBytes = 1 << 20
	for next := n.log.applied + 1; next <= last; {
		entries, err := n.log.slice(next, last+1, pageBytes)
		if err != nil {
			return false
		}
		for _, e := range entries {
			if e.EntryType != eraftpb.EntryType_EntryNormal {
				return false
			}
		}
		next += uint64(len(entries))
	}
	return true
}

func (n *Node) tickElection() {
	n.voteRefusal = max(n.voteRefusal-1, 0)
	n.promise = max(n.promise-1, 0)
	n.electionElapsed++
	if n.electionElapsed < n.electionTicks || n.voteRefusal > 0 {
		return
	}
	if !n.mayCampaign() {
		n.rest()
		return
	}
	if n.cfg.PreVote {
		n.become(PreCandidate, 0)
		n.requestVotes(eraftpb.MessageType_MsgRequestPreVote, n.term+1, 0)
		return
	}
	n.stand(0)
}

// stand raises the term and asks for votes, because of a transfer if there is one.
func (n *Node) stand(transfer uint64) {
	if transfer == 0 {
		n.term = max(n.term, min(n.cfg.UsedTerm, maxNumber-1))
		n.cfg.UsedTerm = 0
	}
	n.becomeCandidate()
	n.requestVotes(eraftpb.MessageType_MsgRequestVote, n.term, transfer)
}

// requestVotes asks the others. This node's own pre-vote counts at once, its
// vote when it is durable (onVotePersisted).
func (n *Node) requestVotes(kind eraftpb.MessageType, term, transfer uint64) {
	last := n.log.lastIndex()
	lastTerm, err := n.log.term(last)
	if err != nil {
		n.becomeFollower(n.term, 0)
		return
	}
	if kind == eraftpb.MessageType_MsgRequestPreVote && n.tracker.Cast(n.id, true) == quorum.Won {
		n.onElected()
		return
	}
	for _, id := range n.tracker.Voters.IDs() {
		if id == n.id {
			continue
		}
		m := &eraftpb.Message{
			MsgType: kind, To: id, Term: term, Index: last, LogTerm: lastTerm, Priority: n.cfg.Priority,
		}
		n.tellCommit(m)
		if transfer != 0 {
			m.Context = encodeTransfer(transfer)
		}
		if kind == eraftpb.MessageType_MsgRequestPreVote {
			n.send(m)
		} else {
			n.sendAfterSync(m)
		}
	}
}

// onVotePersisted counts a candidate's own vote, which has become durable.
//
// Not earlier, although the requests wait for the same sync: a single voter with
// a learner needs no answer to win. It would send entries of a term that a crash
// takes back, and then send others under the same term and index.
func (n *Node) onVotePersisted(number uint64) {
	if n.role != Candidate || n.voteReady == 0 || n.voteReady > number {
		return
	}
	n.voteReady = 0
	if n.tracker.Cast(n.id, true) == quorum.Won {
		n.onElected()
	}
}

func isVoteRequest(m *eraftpb.Message) bool {
	return m.MsgType == eraftpb.MessageType_MsgRequestVote ||
		m.MsgType == eraftpb.MessageType_MsgRequestPreVote
}

// onVoteRequest answers a request of this term, or for a pre-vote of a later one.
//
// A yes to a pre-vote carries the term that was asked about, a no carries this
// node's own: a candidate that is behind learns the term from it, and one that
// is not does not take the answer for one to an older question.
func (n *Node) onVoteRequest(m *eraftpb.Message) {
	n.learnCommit(m)
	pre := m.MsgType == eraftpb.MessageType_MsgRequestPreVote
	free := n.vote == m.From || (n.vote == 0 && n.leader == 0) || (pre && m.Term > n.term)
	yes := free && n.isGoodEnough(m)
	answer := &eraftpb.Message{MsgType: eraftpb.MessageType_MsgRequestVoteResponse, To: m.From, Reject: !yes}
	if pre {
		answer.MsgType = eraftpb.MessageType_MsgRequestPreVoteResponse
	}
	switch {
	case !yes:
		if free {
			// Ours is the better one. A request that raises the term begins our time-out again, and
			// could do so for ever.
			n.standSoon()
		}
		n.tellCommit(answer)
		n.send(answer)
	case pre:
		answer.Term = m.Term
		n.send(answer)
	default:
		n.vote = m.From
		n.electionElapsed = 0
		n.sendAfterSync(answer)
	}
}

// tellCommit adds the commit index, and in RejectHint its term: such messages have
// no other use for the field.
func (n *Node) tellCommit(m *eraftpb.Message) {
	term, err := n.log.term(n.log.committed)
	if err == nil {
		m.Commit, m.RejectHint = n.log.committed, term
	}
}

// learnCommit takes over a commit index that belongs to an entry which this log
// has too. A candidate that has to apply a change first stands down.
func (n *Node) learnCommit(m *eraftpb.Message) {
	if n.role == Leader || m.Commit <= n.log.committed || m.Commit > n.log.lastIndex() {
		return
	}
	if term, err := n.log.term(m.Commit); err != nil || term != m.RejectHint {
		return
	}
	n.log.commitTo(m.Commit)
	if n.role != Follower && !n.knowsConfiguration() {
		n.becomeFollower(n.term, 0)
	}
}

// isGoodEnough reports whether a candidate's log is better than ours or, if it is equal,
// whether the candidate is. Only then: a candidate with a better log may be the only one
// that can win, whatever its priority. And not if this node could not stand itself, or if
// the leader has chosen the candidate.
func (n *Node) isGoodEnough(m *eraftpb.Message) bool {
	last := n.log.lastIndex()
	lastTerm, err := n.log.term(last)
	switch {
	case err != nil, m.LogTerm < lastTerm, m.LogTerm == lastTerm && m.Index < last:
		return false
	case m.LogTerm > lastTerm, m.Index > last, len(m.Context) > 0:
		return true
	default:
		return m.Priority >= n.cfg.Priority || !n.mayCampaign()
	}
}

func (n *Node) onVoteResponse(m *eraftpb.Message) {
	n.learnCommit(m)
	wanted := eraftpb.MessageType_MsgRequestVoteResponse
	switch n.role {
	case Candidate:
	case PreCandidate:
		wanted = eraftpb.MessageType_MsgRequestPreVoteResponse
		if !m.Reject && m.Term != n.term+1 {
			return // the answer to another question
		}
	default:
		return
	}
	if m.MsgType != wanted {
		return
	}
	switch n.tracker.Cast(m.From, !m.Reject) {
	case quorum.Won:
		n.onElected()
	case quorum.Lost:
		n.becomeFollower(n.term, 0)
	}
}

func (n *Node) onElected() {
	if n.role == PreCandidate {
		n.stand(0)
		return
	}
	n.becomeLeader()
}
