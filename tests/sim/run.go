package sim

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// Run is what to run.
type Run struct {
	Seed   uint64
	Length time.Duration // of the part with faults
	Keep   []int         // places in the plan that happen; nil: all
	Line   io.Writer     // takes the time line; nil: nobody reads it

	// Overtime is how much longer a tenant may continue while too little has happened. The plan has
	// briefer faults for that time.
	Overtime time.Duration

	// Observer follows the run, if the tenant makes its world with Run.NewWorld. It may be nil.
	Observer Observer

	// Bug has the tenant do one thing wrong, to see it caught; "" for none.
	Bug string

	// General has stores receive every message in its general form, never in the compact one.
	General bool
}

// Report is what happened.
type Report struct {
	Err    error // nil when everything held
	Hash   uint64
	Events uint64
	Plan   Plan   // what of it happened
	Places []int  // of its faults in the whole plan
	Drawn  string // what the seed has drawn besides, for people
	Tally  Tally
}

// Tenant runs something on a site.
type Tenant func(Run) Report

// Draw is what a seed decides before a run begins.
type Draw struct {
	Swarm  Swarm
	Plan   Plan
	Places []int
}

// Draw draws the faults of a run out of the kinds that a tenant knows.
func (r Run) Draw(w *World, machines int, from []Kind) Draw {
	random := w.Rand(forPlan)
	d := Draw{Swarm: drawSwarm(random, from)}
	whole := d.Swarm.drawPlan(random, machines, r.Length)
	for _, f := range d.Swarm.drawPlan(random, machines, r.Overtime) {
		f.At, f.For = r.Length+time.Microsecond+f.At, f.For/4
		whole = append(whole, f)
	}

	d.Plan, d.Places = whole.only(r.Keep), r.Keep
	if r.Keep == nil {
		for i := range whole {
			d.Places = append(d.Places, i)
		}
	}
	return d
}

// Count is something that is counted in a run.
type Count uint8

// The counts.
const (
	Seeds Count = iota
	Events
	SimulatedSeconds
	Messages
	LostMessages
	RepeatedMessages
	LateMessages
	Starts
	Elections
	Commits
	Applied
	Writes
	LeaseReads
	QuorumReads
	FollowerReads
	RefusedOps
	UnknownOps
	Snapshots
	Compactions
	ConfChanges
	Transfers
	LogWrites
	TornWrites
	Splits
	Merges
	Checks
	Healed
	Ill
	Transactions // the first count of transactions
	FailedTransactions
	UnknownTransactions
	WriteSkews
	Heartbeats
	Pushes
	ExpiredLocks
	ResolvedLocks
	RepeatedRequests
	DeadClients
	ClockSteps
	OnePhaseCommits
	AsyncCommits
	Fallbacks
	AsyncRecoveries
	WaitingReads
	Upsets
	CollectedRows
	SparedTransactions
	HeldReads
	OldReads
	OldWrites
	PessimisticLocks
	LockWaits
	ForcedLocks
	Deadlocks
	DeadlocksAcrossStores
	ExpiredPessimisticLocks
	ProtectedTransactions
	ClosedTimes
	FollowerTxnReads
	StaleTxnReads // the last count of transactions
	Terms         // the first count of the product's scheduler
	Timestamps
	LostAnswers
	LateRequests
	Repairs
	BalanceOperators
	Settings
	RemovedStores // the last count of the product's scheduler
	Watches       // the first count of watches
	ResumedWatches
	FinishedWatches
	OldWatches
	WatchedChanges
	WatchedContents
	WatchedTransactions
	WatchedRawChanges
	Marks
	RangeDeletions
	EarlyRangeDeletions
	DeletionResets
	Rescans
	PagesInKeys
	WatchedSnapshots
	EndedRanges
	BrokenStreams
	BlockedSends
	NamedLocks  // the last count of watches
	ExpiredKeys // the first count of deadlines
	ContendedExpiries
	LocksEndedForExpiry
	WritesOfDueKeys
	KeptDeadlines // the last count of deadlines
	CommitsAfterEarlyReads
	counts
)

var countNames = [counts]string{"seeds", "events", "simulated seconds", "messages", "lost", "repeated", "late", "starts",
	"elections", "commits", "applied", "writes acknowledged", "lease reads", "quorum reads", "follower reads", "ops refused",
	"ops unknown", "snapshots installed", "compactions", "configuration changes", "transfers", "log writes", "log writes cut off", "splits", "merges",
	"replicas compared", "damage healed", "quarantined replicas",
	"transactions committed", "transactions failed", "transactions unknown", "write skews", "heartbeats", "commits pushed",
	"transactions expired", "locks resolved", "requests repeated", "clients killed", "clock steps",
	"one-phase commits", "async commits", "fallbacks", "async recoveries", "reads that waited", "leaders changed before a commit",
	"rows collected", "live transactions spared", "old reads under a barrier", "reads too old", "writes too old",
	"pessimistic locks", "lock waits", "forced locks", "deadlocks", "deadlocks across stores", "pessimistic locks expired",
	"commits where no write skew is allowed", "closed times judged", "follower reads on followers", "stale reads on followers",
	"scheduler terms", "timestamp requests", "metadata answers lost", "metadata requests late", "repairs", "balance operators",
	"settings acknowledged", "stores removed",
	"watches", "watches resumed", "watches that reached their end", "watches too old", "changes watched", "contents watched",
	"transactions watched", "raw changes watched", "marks judged", "ranges deleted", "ranges deleted before the first watch",
	"resets for deleted keys", "scans after lost notes", "pages that end within a key", "snapshots under a stream", "ranges ended by a store",
	"streams broken", "sends that blocked", "old locks named",
	"keys expired", "contended keys expired", "locks ended for an expiry", "writes of due keys", "deadlines kept",
	"commits after early reads"}

func (c Count) String() string { return countNames[c] }

// Tally is what happened, so that a run in which nothing did is not taken for proof.
type Tally struct {
	Counts [counts]uint64
	Faults [kinds]uint64
}

// Add sums tallies.
func (t *Tally) Add(o *Tally) {
	for i := range t.Counts {
		t.Counts[i] += o.Counts[i]
	}
	for i := range t.Faults {
		t.Faults[i] += o.Faults[i]
	}
}

// FaultsTotal is how many faults happened.
func (t *Tally) FaultsTotal() (sum uint64) {
	for _, n := range t.Faults {
		sum += n
	}
	return sum
}

func (t *Tally) String() string {
	var b strings.Builder
	for i, n := range t.Counts {
		if n > 0 {
			fmt.Fprintf(&b, "%v %d, ", Count(i), n)
		}
	}
	fmt.Fprintf(&b, "faults %d (", t.FaultsTotal())
	for i, n := range t.Faults {
		if n > 0 {
			fmt.Fprintf(&b, " %v %d", Kind(i), n)
		}
	}
	return b.String() + " )"
}

// Collect takes over what the site counted.
func (t *Tally) Collect(s *Site) {
	n := &s.Network.Tally
	t.Faults = s.Faults
	t.Counts[Seeds] = 1
	t.Counts[Events] = s.World.events
	t.Counts[SimulatedSeconds] = uint64(s.World.now / time.Second)
	t.Counts[Messages], t.Counts[LostMessages] = n.Sent, n.Lost+n.Cut
	t.Counts[RepeatedMessages], t.Counts[LateMessages] = n.Repeated, n.Late+n.Clogged
	for _, m := range s.Machines {
		t.Counts[Starts] += m.life
	}
}

// Enough reports whether a run counts as one: something was elected, committed and
// disturbed in it.
func (t *Tally) Enough() bool {
	return t.Counts[Elections] >= 2 && t.Counts[Commits] >= 50 && t.FaultsTotal() >= 5
}
