package changes

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/flotillakv/flotilla/proto/feedpb"
)

// overhead is about the memory of a buffered change or reset, apart from its keys and value.
const overhead = 160

// buffer holds entries until they can be delivered in the order of commits. A reset comes after the
// transactions at its time, which its contents include.
type buffer struct {
	entries []entry
	bytes   int
	newest  uint64 // no entry is later
}

func (e entry) time() uint64 { return max(e.change.GetCommit(), e.reset.GetAfter()) }

// within reports whether a watch that ends at a time delivers the entry.
func (e entry) within(end uint64) bool { return e.time() < end || e.time() == end && e.reset == nil }

func (e entry) size() int {
	n := overhead + len(e.change.GetKey()) + len(e.change.GetValue()) + len(e.reset.GetStart()) + len(e.reset.GetEnd())
	for _, c := range e.reset.GetChanges() {
		n += entry{change: c}.size()
	}
	return n
}

// transaction orders the entries of one time. Transactions can share a commit time, but not a start.
func (e entry) transaction() uint64 {
	if e.reset != nil {
		return never
	}
	return e.change.Start
}

func compare(a, b entry) int {
	if order := cmp.Or(cmp.Compare(a.time(), b.time()), cmp.Compare(a.transaction(), b.transaction())); order != 0 {
		return order
	}
	return bytes.Compare(a.change.GetKey(), b.change.GetKey())
}

func (b *buffer) add(e entry) {
	b.entries = append(b.entries, e)
	b.bytes += e.size()
	b.newest = max(b.newest, e.time())
}

// take removes the selected entries, and returns them in order.
func (b *buffer) take(selected func(entry) bool) (taken []entry) {
	b.entries = slices.DeleteFunc(b.entries, func(e entry) bool {
		if !selected(e) {
			return false
		}
		taken = append(taken, e)
		b.bytes -= e.size()
		return true
	})
	slices.SortStableFunc(taken, compare)
	return taken
}

// release appends the events up to a resolved time, and that time itself.
func (b *buffer) release(events []Event, resolved uint64) []Event {
	due := b.take(func(e entry) bool { return e.time() <= resolved })
	for ; len(due) > 0 && due[0].within(resolved); due = due[1:] {
		events = due[0].appendTo(events)
		if c := due[0].change; c != nil && (len(due) == 1 || due[1].time() != c.Commit || due[1].transaction() != c.Start) {
			events = append(events, Event{Kind: Commit, Change: &feedpb.Change{Start: c.Start, Commit: c.Commit}})
		}
	}
	events = append(events, Event{Kind: Resolved, Resolved: resolved})
	for _, reset := range due {
		events = reset.appendTo(events)
	}
	return events
}

// shrink keeps the oldest entries, of about the given size, and returns the time up to which it has
// dropped nothing. It never divides the changes of one commit time.
func (b *buffer) shrink(size int) (end uint64) {
	slices.SortStableFunc(b.entries, compare)
	for i := 0; i < len(b.entries) && size >= 0; i++ {
		end, size = b.entries[i].time(), size-b.entries[i].size()
	}
	b.take(func(e entry) bool { return !e.within(end) })
	b.newest = end
	return end
}
