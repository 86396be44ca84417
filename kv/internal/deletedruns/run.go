package deletedruns

import (
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
)

const (
	// runOverhead estimates the memory of a run beside its bounds.
	runOverhead = 112

	// maxCuts limits run.cuts, which doubles when the two parts of a run are joined again.
	maxCuts = 1 << 22

	// In a chain of more than longChain adjacent runs, all that are older than settleTime are joined.
	longChain  = 128
	settleTime = 2 * time.Second
)

// span is the keys in [from, to). An empty to is the end.
type span struct{ from, to string }

func (s span) overlaps(other span) bool {
	return (s.to == "" || other.from < s.to) && (other.to == "" || s.from < other.to)
}

// hull returns the smallest span that contains both.
func (s span) hull(other span) span {
	if s.to == "" || other.to == "" {
		return span{from: min(s.from, other.from)}
	}
	return span{min(s.from, other.from), max(s.to, other.to)}
}

// run is a span of deleted keys. It always has an end.
type run struct {
	span
	since  uint64 // no deletion in it is later
	oldest uint64 // the earliest since of the runs that it was joined from
	added  uint64 // Table.additions when its latest part entered the table

	// cuts is how many more writes in a row may divide the run, each in a part that the one before has
	// left. It begins as the number of deleted keys. So keys that are appended behind a short run soon
	// end it, and a long one, which is costly to find again, stays.
	cuts int

	used atomic.Bool // a scan has skipped it since evict last came by
}

func (r *run) size() int { return runOverhead + len(r.from) + len(r.to) }

// part returns a copy with other bounds.
func (r *run) part(keys span) *run {
	part := &run{span: keys, since: r.since, oldest: r.oldest, added: r.added, cuts: r.cuts}
	part.used.Store(r.used.Load())
	return part
}

// join returns the run that replaces two adjacent ones.
func join(a, b *run) *run {
	joined := a.part(a.hull(b.span))
	joined.since, joined.oldest, joined.added = max(a.since, b.since), min(a.oldest, b.oldest), max(a.added, b.added)
	joined.cuts = min(a.cuts+b.cuts, maxCuts)
	return joined
}

// shouldJoin decides on two adjacent runs in a chain of some length.
//
// The joined run serves only reads after both. If a queue's run grew with every deletion, a read that
// is a millisecond late would pass all of its keys. So runs are joined only when the older is at most
// twice as old as the newer, which leaves a queue a few dozen. Deletions in random order have
// neighbours of all ages, and need the second rule.
func shouldJoin(a, b *run, chain int, now uint64) bool {
	since := max(a.since, b.since)
	age := max(now, since) - since
	return since-min(a.oldest, b.oldest) <= age || chain > longChain && age >= base.DurationTS(settleTime)
}
