package wrong

var lab2 = []Solution{
	{
		Step: "2a.1", Name: "old-term-obeyed", What: "a message of an earlier term is handled like any other", File: "lab2/election.go",
		Old: "if m.Term == n.term {",
		New: "if m.Term <= n.term {",
	},
	{
		Step: "2a.1", Name: "old-leader-not-told", What: "a heartbeat of an earlier term gets no answer", File: "lab2/election.go",
		Old: "case eraftpb.MessageType_MsgHeartbeat, eraftpb.MessageType_MsgAppend,",
		New: "case eraftpb.MessageType_MsgAppend,",
	},
	{
		Step: "2a.1", Name: "sender-taken-for-leader", What: "the sender of any message of a later term is taken for its leader", File: "lab2/election.go",
		Old: "n.becomeFollower(m.Term, 0)",
		New: "n.becomeFollower(m.Term, m.From)",
	},
	{
		Step: "2a.2", Name: "vote-not-recorded", What: "a granted vote is not recorded", File: "lab2/election.go",
		Old: "\tn.vote = m.From\n",
		New: "",
	},
	{
		Step: "2a.2", Name: "vote-not-persisted", What: "the hard state lacks the vote", File: "lab2/ready.go",
		Old: "Term: n.term, Vote: n.vote, Commit",
		New: "Term: n.term, Commit",
	},
	{
		Step: "2a.2", Name: "vote-outlives-term", What: "a new term does not clear the vote", File: "lab2/election.go",
		Old: "n.term, n.vote = term, 0",
		New: "n.term = term",
	},
	{
		Step: "2a.2", Name: "vote-cleared-by-heartbeat", What: "becoming a follower clears the vote within a term", File: "lab2/election.go",
		Old: "if term > n.term {",
		New: "if term >= n.term {",
	},
	{
		Step: "2a.2", Name: "longer-log-wins", What: "a longer log counts as up to date whatever its last term", File: "lab2/election.go",
		Old: "m.LogTerm == n.log.lastTerm() && m.Index >=",
		New: "m.Index >=",
	},
	{
		Step: "2a.2", Name: "shorter-log-loses", What: "a log must be as long as the voter's even with a later last term", File: "lab2/election.go",
		Old: "m.LogTerm > n.log.lastTerm() || m.LogTerm == n.log.lastTerm() &&",
		New: "m.LogTerm >= n.log.lastTerm() &&",
	},
	{
		Step: "2a.3", Name: "timeout-from-map-order", What: "the time-out has other randomness than Config.Rand", File: "lab2/election.go",
		Old: "n.timeout = n.cfg.ElectionTicks + n.cfg.Rand.IntN(n.cfg.ElectionTicksMax-n.cfg.ElectionTicks)",
		New: "waits := map[int]bool{}\nfor w := n.cfg.ElectionTicks; w < n.cfg.ElectionTicksMax; w++ {\nwaits[w] = true\n}\nfor n.timeout = range waits {\n}",
	},
	{
		Step: "2a.3", Name: "timeout-drawn-once", What: "the time-out is drawn once, not for each wait", File: "lab2/election.go",
		Old: "\tn.elapsed = 0\n\tn.timeout =",
		New: "\tif n.elapsed = 0; n.timeout != 0 {\n\t\treturn\n\t}\n\tn.timeout =",
	},
	{
		Step: "2a.3", Name: "refused-vote-resets-timer", What: "a refused vote restarts the election timer", File: "lab2/election.go",
		Old: "if !free || !upToDate {",
		New: "if !free || !upToDate {\n\t\tn.resetTimer()",
	},
	{
		Step: "2a.3", Name: "new-term-resets-timer", What: "every later term restarts the election timer", File: "lab2/election.go",
		Old: "n.term, n.vote = term, 0",
		New: "n.term, n.vote = term, 0\n\t\tn.resetTimer()",
	},
	{
		Step: "2a.3", Name: "granted-vote-keeps-timer", What: "a granted vote does not restart the election timer", File: "lab2/election.go",
		Old: "n.vote = m.From\n\tn.resetTimer()",
		New: "n.vote = m.From",
	},
	{
		Step: "2a.3", Name: "no-vote-for-itself", What: "a candidate does not record its vote for itself", File: "lab2/election.go",
		Old: "raft.Candidate, 0, n.id",
		New: "raft.Candidate, 0, 0",
	},
	{
		Step: "2a.3", Name: "own-term-as-log-term", What: "a request for a vote has the candidate's term as LogTerm", File: "lab2/election.go",
		Old: "LogTerm: n.log.lastTerm(),",
		New: "LogTerm: n.term,",
	},
	{
		Step: "2a.4", Name: "duplicate-votes-counted", What: "responses are counted instead of voters", File: "lab2/election.go",
		Old: "\t\tn.votes[m.From] = true\n",
		New: "\t\tn.votes[uint64(len(n.votes)+1)] = true\n",
	},
	{
		Step: "2a.4", Name: "refusals-counted", What: "a refusal counts as a vote", File: "lab2/election.go",
		Old: "if !m.Reject {\n\t\tn.votes[m.From] = true\n\t}",
		New: "n.votes[m.From] = true",
	},
	{
		Step: "2a.4", Name: "votes-of-last-campaign", What: "the votes of the last campaign count in the next", File: "lab2/election.go",
		Old: "n.votes = map[uint64]bool{n.id: true}",
		New: "if n.votes == nil {\n\t\tn.votes = map[uint64]bool{n.id: true}\n\t}",
	},
	{
		Step: "2a.4", Name: "no-empty-entry", What: "a new leader appends no entry of its term", File: "lab2/election.go",
		Old: "\tn.log.append(&eraftpb.Entry{Term: n.term, Index: n.log.lastIndex() + 1})\n",
		New: "",
	},
	{
		Step: "2b.1", Name: "stale-append-truncates", What: "every append cuts the log after its Index", File: "lab2/replication.go",
		Old: "\tfor _, e := range m.Entries {",
		New: "\tn.log.truncate(m.Index)\n\tfor _, e := range m.Entries {",
	},
	{
		Step: "2b.1", Name: "previous-term-not-compared", What: "the entry before an append must exist, with any term", File: "lab2/replication.go",
		Old: "if !n.log.has(m.Index, m.LogTerm) {",
		New: "if m.Index > n.log.lastIndex() {",
	},
	{
		Step: "2b.1", Name: "conflict-kept", What: "an entry is skipped if the log has any at its index", File: "lab2/replication.go",
		Old: "if !n.log.has(e.Index, e.Term) {",
		New: "if e.Index > n.log.lastIndex() {",
	},
	{
		Step: "2b.1", Name: "commit-beyond-new-entries", What: "a follower commits up to the end of its log, not of the append", File: "lab2/replication.go",
		Old: "min(m.Commit, last)",
		New: "min(m.Commit, n.log.lastIndex())",
	},
	{
		Step: "2b.1", Name: "accepts-whole-log", What: "a follower reports the end of its log as matching", File: "lab2/replication.go",
		Old: "n.accept(m.From, last)",
		New: "n.accept(m.From, n.log.lastIndex())",
	},
	{
		Step: "2b.1", Name: "commit-goes-back", What: "a late message lowers the commit index", File: "lab2/election.go",
		Old: "n.commit = max(n.commit, index)",
		New: "n.commit = index",
	},
	{
		Step: "2b.2", Name: "heartbeat-commits-blindly", What: "a heartbeat carries the leader's commit index, whatever the follower has", File: "lab2/election.go",
		Old: "min(n.commit, n.progress[id].match)",
		New: "n.commit",
	},
	{
		Step: "2b.2", Name: "commit-by-next", What: "entries count as replicated when they are sent", File: "lab2/replication.go",
		Old: "return n.progress[id].match >= index",
		New: "return id == n.id || n.progress[id].next > index",
	},
	{
		Step: "2b.2", Name: "proposal-waits-for-heartbeat", What: "a proposal is not sent before the next heartbeat", File: "lab2/replication.go",
		Old: "\tfor _, id := range n.peers() {\n\t\tn.replicate(id)\n\t}\n",
		New: "",
	},
	{
		Step: "2b.3", Name: "match-goes-back", What: "a late acceptance lowers match", File: "lab2/replication.go",
		Old: "if m.Index <= p.match {\n\t\treturn\n\t}\n\t",
		New: "",
	},
	{
		Step: "2b.3", Name: "match-from-next", What: "an acceptance counts for everything that was sent since", File: "lab2/replication.go",
		Old: "p.match, p.next = m.Index,",
		New: "p.match, p.next = max(m.Index, p.next-1),",
	},
	{
		Step: "2b.3", Name: "lost-append-never-resent", What: "a heartbeat response resends only what was never sent", File: "lab2/replication.go",
		Old: "if p.match < n.log.lastIndex() {",
		New: "if p.next <= n.log.lastIndex() {",
	},
	{
		Step: "2b.3", Name: "retry-at-end-of-log", What: "after a rejection the leader tries the end of the follower's log, and never before it", File: "lab2/replication.go",
		Old: "min(m.Index, m.RejectHint+1)",
		New: "min(n.log.lastIndex(), m.RejectHint)+1",
	},
	{
		Step: "2b.4", Name: "old-term-counted", What: "a leader commits an entry of an earlier term by counting its replicas", File: "lab2/replication.go",
		Old: " && n.log.term(index) == n.term",
		New: "",
	},
	{
		Step: "2b.4", Name: "progress-of-last-leadership", What: "a leader keeps the progress of its last leadership", File: "lab2/election.go",
		Old: "\tn.resetProgress()\n",
		New: "\tif n.progress == nil {\n\t\tn.resetProgress()\n\t}\n",
	},
	{
		Step: "2c.1", Name: "vote-not-restored", What: "a restarted node has forgotten its vote", File: "lab2/restart.go",
		Old: "\tn.vote = hard.Vote\n",
		New: "",
	},
	{
		Step: "2c.1", Name: "entries-applied-twice", What: "a restarted node delivers its log from the start", File: "lab2/restart.go",
		Old: "n.delivered, n.applied = applied, applied",
		New: "n.applied = applied",
	},
	{
		Step: "2c.1", Name: "applied-not-restored", What: "a restarted node forgets what its caller has applied", File: "lab2/restart.go",
		Old: "n.delivered, n.applied = applied, applied",
		New: "n.delivered = applied",
	},
	{
		Step: "2c.1", Name: "entries-skipped", What: "a restarted node takes all committed entries for applied", File: "lab2/restart.go",
		Old: "n.delivered, n.applied = applied, applied",
		New: "n.delivered, n.applied = n.commit, n.commit",
	},
	{
		Step: "2c.2", Name: "vote-before-sync", What: "a vote is sent before it is durable", File: "lab2/election.go",
		Old: "n.sendAfterSync(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgRequestVoteResponse",
		New: "n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgRequestVoteResponse",
	},
	{
		Step: "2c.2", Name: "request-before-sync", What: "a candidate asks for votes before its own is durable", File: "lab2/election.go",
		Old: "n.sendAfterSync(&eraftpb.Message{\n",
		New: "n.send(&eraftpb.Message{\n",
	},
	{
		Step: "2c.2", Name: "acceptance-before-sync", What: "entries are accepted before they are durable", File: "lab2/replication.go",
		Old: "n.sendAfterSync(",
		New: "n.send(",
	},
	{
		Step: "2c.2", Name: "late-append-accepted-at-once", What: "an append without new entries is accepted before the earlier ones are durable", File: "lab2/replication.go",
		Old: "n.accept(m.From, n.commit)",
		New: "n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgAppendResponse, To: m.From, Index: n.commit})",
	},
	{
		Step: "2c.2", Name: "leader-counts-its-memory", What: "a leader counts itself before its own disk has the entry", File: "lab2/replication.go",
		Old: "return n.progress[id].match >= index",
		New: "return id == n.id || n.progress[id].match >= index",
	},
	{
		Step: "2c.3", Name: "replaced-entries-durable", What: "the sync of old entries counts for those that replaced them", File: "lab2/restart.go",
		Old: "min(l.writes[i].last, index)",
		New: "max(l.writes[i].last, index)",
	},
	{
		Step: "2c.3", Name: "only-newest-write-cut", What: "only the newest of the running writes is corrected", File: "lab2/restart.go",
		Old: "for i := range l.writes {",
		New: "if i := len(l.writes) - 1; i >= 0 {",
	},
	{
		Step: "2d.1", Name: "compaction-forgets-term", What: "a compaction does not keep the term of the last dropped entry", File: "lab2/snapshot.go",
		Old: "l.base, l.baseTerm = index, term",
		New: "l.base, _ = index, term",
	},
	{
		Step: "2d.1", Name: "compacted-append-rejected", What: "an append that begins in the compacted part is rejected", File: "lab2/replication.go",
		Old: "\tif m.Index < n.commit {\n\t\tn.accept(m.From, n.commit)\n\t\treturn\n\t}\n",
		New: "",
	},
	{
		Step: "2d.2", Name: "snapshot-goes-back", What: "a late snapshot replaces newer data", File: "lab2/snapshot.go",
		Old: "\tcase meta.Index <= n.commit:\n\tcase n.log.has(meta.Index, meta.Term):\n\t\tn.commit = meta.Index\n",
		New: "\tcase n.log.has(meta.Index, meta.Term):\n\t\tn.commitTo(meta.Index)\n",
	},
	{
		Step: "2d.2", Name: "snapshot-drops-accepted-entries", What: "a snapshot of a prefix of the log discards the entries after it", File: "lab2/snapshot.go",
		Old: "\tcase n.log.has(meta.Index, meta.Term):\n\t\tn.commit = meta.Index\n",
		New: "",
	},
	{
		Step: "2d.2", Name: "snapshot-term-not-compared", What: "a log that is long enough is kept, although it conflicts with the snapshot", File: "lab2/snapshot.go",
		Old: "case n.log.has(meta.Index, meta.Term):",
		New: "case meta.Index <= n.log.lastIndex():",
	},
	{
		Step: "2d.2", Name: "snapshot-members-ignored", What: "the members in a snapshot are ignored", File: "lab2/snapshot.go",
		Old: "\t\tn.conf = *meta.ConfState\n",
		New: "",
	},
	{
		Step: "2d.3", Name: "snapshot-at-every-heartbeat", What: "the leader does not wait for the outcome of a snapshot", File: "lab2/snapshot.go",
		Old: "\tp.snapshot = s.Metadata.Index\n",
		New: "",
	},
	{
		Step: "2d.3", Name: "failed-snapshot-never-resent", What: "the leader still waits after a snapshot has failed", File: "lab2/snapshot.go",
		Old: "p.snapshot+1)\n\t}\n\tp.snapshot = 0",
		New: "p.snapshot+1)\n\t\tp.snapshot = 0\n\t}",
	},
	{
		Step: "2d.3", Name: "arrival-taken-for-match", What: "a snapshot that has arrived counts as durable on the follower", File: "lab2/snapshot.go",
		Old: "\tif ok {\n",
		New: "\tif ok {\n\t\tp.match = max(p.match, p.snapshot)\n",
	},
	{
		Step: "2e.1", Name: "transfer-to-learner", What: "any other member may be the target of a transfer", File: "lab2/transfer.go",
		Old: "n.conf.Voters, to",
		New: "n.members(), to",
	},
	{
		Step: "2e.1", Name: "transfer-to-itself", What: "a leader starts a transfer to itself", File: "lab2/transfer.go",
		Old: "to == n.id || ",
		New: "",
	},
	{
		Step: "2e.1", Name: "transfer-outlives-leadership", What: "a deposed leader keeps its transfer", File: "lab2/election.go",
		Old: "\tn.transfer = transfer{}\n",
		New: "",
	},
	{
		Step: "2e.1", Name: "timeout-now-sent-once", What: "a lost MsgTimeoutNow is not repeated", File: "lab2/transfer.go",
		Old: "\t}\n\tn.askToCampaign()\n",
		New: "\t}\n",
	},
	{
		Step: "2e.1", Name: "learner-obeys-timeout-now", What: "a member without a vote campaigns when it is told to", File: "lab2/transfer.go",
		Old: "if n.mayCampaign() {",
		New: "if true {",
	},
	{
		Step: "2e.2", Name: "target-judged-by-next", What: "a target counts as up to date when the entries are sent", File: "lab2/transfer.go",
		Old: ".match == n.log",
		New: ".next > n.log",
	},
	{
		Step: "2e.2", Name: "target-judged-by-commit", What: "a target needs only the committed entries", File: "lab2/transfer.go",
		Old: ".match == n.log.lastIndex()",
		New: ".match >= n.commit",
	},
	{
		Step: "2e.2", Name: "proposals-during-transfer", What: "a leader accepts proposals during a transfer", File: "lab2/replication.go",
		Old: "if n.transfer.to != 0 {",
		New: "if false {",
	},
	{
		Step: "2e.3", Name: "transfer-never-given-up", What: "a transfer is timed by the counter that each heartbeat resets", File: "lab2/transfer.go",
		Old: "n.transfer.elapsed >=",
		New: "n.elapsed >=",
	},
	{
		Step: "2e.3", Name: "repeated-request-extends-transfer", What: "each request for the same target restarts the time-out", File: "lab2/transfer.go",
		Old: "\tcase to == n.transfer.to:\n\t\treturn nil\n",
		New: "",
	},
	{
		Step: "2e.3", Name: "new-target-inherits-time", What: "a transfer to another target gets only the time that is left", File: "lab2/transfer.go",
		Old: "n.transfer = transfer{to: to}",
		New: "n.transfer.to = to",
	},
}
