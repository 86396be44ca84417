package tracker

import "github.com/flotillakv/flotilla/raft/quorum"

// State says how a leader sends to a member.
type State uint8

const (
	// Probe: the leader does not know how far the member's log agrees with its
	// own. One append at a time, until one is accepted.
	Probe State = iota
	// Replicate: they agree up to Match. Appends follow each other without
	// waiting, as far as the window allows.
	Replicate
	// Snapshot: the entries that the member needs are no longer in the log. Nothing is sent
	// until the snapshot has arrived or failed.
	Snapshot
)

func (s State) String() string {
	switch s {
	case Replicate:
		return "replicate"
	case Snapshot:
		return "snapshot"
	default:
		return "probe"
	}
}

// Progress is one member as the leader sees it. To a candidate only ID,
// Learner and Ballot mean anything.
type Progress struct {
	ID      uint64
	Learner bool
	State   State
	Ballot  quorum.Ballot

	// Waiting: the probe has been sent; another only when this one is answered
	// or overdue.
	Waiting bool

	// Nudge: an append, empty if need be, is wanted to find out whether earlier
	// ones were lost.
	Nudge bool

	// Asleep: it has said that it sleeps, or is not waited for.
	Asleep bool

	// Retrying: the member was overdue and has not answered an append since.
	Retrying bool

	// Failures is how many snapshots in a row did not arrive.
	Failures uint8

	// Match is the last index known to be durable there and equal to ours; Next
	// is the first index not sent yet. INVARIANT: Match < Next.
	Match, Next uint64

	// PendingSnapshot is the index of the snapshot on its way, in state Snapshot.
	PendingSnapshot uint64

	// Round is the newest heartbeat round answered, ActiveTick the tick of the
	// leader's clock at which the member was last heard.
	Round, ActiveTick uint64

	// QuietSince is the tick since which nothing has moved: no entry accepted,
	// no probe or nudge sent.
	QuietSince uint64

	Inflights Inflights
}

// Reset begins a term of leadership: nothing is known about the member but that
// the log ends before next.
func (p *Progress) Reset(next, tick uint64) {
	p.Match, p.Next = 0, next
	p.Retrying, p.Failures = false, 0
	p.Round, p.ActiveTick, p.QuietSince = 0, tick, tick
	p.become(Probe)
}

func (p *Progress) become(s State) {
	p.State = s
	p.PendingSnapshot = 0
	p.Waiting, p.Nudge = false, false
	p.Inflights.Reset()
}

// BecomeProbe starts probing after Match, or after a snapshot that has arrived.
func (p *Progress) BecomeProbe() {
	next := max(p.Match, p.PendingSnapshot) + 1
	p.become(Probe)
	p.Next = next
}

// BecomeReplicate resumes replication after Match.
func (p *Progress) BecomeReplicate() {
	p.become(Replicate)
	p.Next = p.Match + 1
}

// BecomeSnapshot waits for the snapshot at index.
func (p *Progress) BecomeSnapshot(index uint64) {
	p.become(Snapshot)
	p.PendingSnapshot = index
}

// Paused reports whether nothing may be sent to the member now.
func (p *Progress) Paused() bool {
	switch p.State {
	case Probe:
		return p.Waiting
	case Replicate:
		return p.Inflights.Full() && !p.Nudge
	default:
		return true
	}
}

// OnlyEmpty reports whether the append which may be sent now must have no entries: it
// only asks whether others were lost.
func (p *Progress) OnlyEmpty() bool {
	switch p.State {
	case Probe:
		return p.Retrying
	default:
		return p.Inflights.Full()
	}
}

// Sent records an append of bytes that ends at index last; last < Next for an
// empty one.
func (p *Progress) Sent(last, bytes, tick uint64) {
	if p.State == Probe {
		p.Waiting = true
		p.QuietSince = tick
		return
	}
	p.Nudge = false
	if last >= p.Next {
		p.Next = last + 1
		p.Inflights.Add(last, bytes)
	}
}

// Accepted records that the member has everything up to index, durably. It reports
// whether Match advanced.
func (p *Progress) Accepted(index, tick uint64) bool {
	p.Inflights.Free(index)
	p.Retrying = false
	news := index > p.Match
	if news {
		p.Match = index
		p.Next = max(p.Next, index+1)
		p.QuietSince = tick
		p.Nudge = false
		p.Failures = 0
	}
	if p.State == Probe && index == p.Match {
		p.BecomeReplicate()
	}
	return news
}

// Rejected records that the member's log does not agree with ours at index
// rejected, and that it can agree at hint at best. It returns false for the
// answer to an append that is no longer of interest.
func (p *Progress) Rejected(rejected, hint uint64) bool {
	switch p.State {
	case Replicate:
		if rejected <= p.Match || rejected >= p.Next {
			return false
		}
		p.BecomeProbe()
		return true
	case Probe:
		if p.Next-1 != rejected || rejected <= p.Match {
			return false
		}
		p.Next = max(min(rejected, hint+1), p.Match+1)
		p.Waiting, p.Retrying = false, false
		return true
	default:
		return false
	}
}

// maxFailures bounds by how much patience grows: to eight times.
const maxFailures = 3

// SnapshotFailed starts over after a snapshot that did not arrive. The next one
// takes twice the patience, because it is expensive.
func (p *Progress) SnapshotFailed() {
	p.PendingSnapshot = 0
	p.Failures = min(p.Failures+1, maxFailures)
	p.BecomeProbe()
}

// Overdue is called for a live member that lags. After patience ticks without progress,
// the last append may be lost. It then allows one more append, which in Probe is an empty
// one: if the member is slow and not cut off, more of the same would not help it.
func (p *Progress) Overdue(tick, patience uint64) bool {
	if tick-p.QuietSince < patience<<p.Failures {
		return false
	}
	p.QuietSince = tick
	p.Retrying = true
	switch p.State {
	case Probe:
		p.Waiting = false
	case Replicate:
		p.Nudge = true
	default:
		return false
	}
	return true
}
