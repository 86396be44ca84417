package failover

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
)

// Order checks that timestamps are unique, and in the order of real time: a call gets greater
// ones than every call that ended before it began. It is safe for concurrent use.
//
// It keeps only the timestamps received since the oldest open call began. An older one that is
// given again violates the order.
type Order struct {
	mu         sync.Mutex
	highest    uint64
	open       map[uint64]int // the number of open calls, by their floor
	recent     []span         // sorted and disjoint
	timestamps uint64
	calls      uint64
}

type span struct{ first, last uint64 }

// Call is a request for timestamps. It must end with End or Fail.
type Call struct {
	order *Order
	floor uint64 // the highest timestamp that had been received when the call began
}

// Begin must be called before the request is sent.
func (o *Order) Begin() Call {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open == nil {
		o.open = map[uint64]int{}
	}
	o.open[o.highest]++
	return Call{o, o.highest}
}

// End records that the call received count consecutive timestamps up to last.
func (c Call) End(last uint64, count uint32) error {
	o, got := c.order, span{last - uint64(count) + 1, last}
	o.mu.Lock()
	defer o.mu.Unlock()
	defer o.close(c)
	if last < uint64(count) || got.first <= c.floor {
		return fmt.Errorf("timestamps went back: %d up to %d, requested after %d was received", count, last, c.floor)
	}
	at := o.from(got.first)
	if at < len(o.recent) && o.recent[at].first <= last {
		return fmt.Errorf("timestamp %d was given twice", max(got.first, o.recent[at].first))
	}
	o.recent = slices.Insert(o.recent, at, got)
	o.highest = max(o.highest, last)
	o.timestamps += uint64(count)
	o.calls++
	return nil
}

// Fail records that the call received nothing.
func (c Call) Fail() {
	c.order.mu.Lock()
	defer c.order.mu.Unlock()
	c.order.close(c)
}

// Count returns how many timestamps have passed the check, and in how many calls.
func (o *Order) Count() (timestamps, calls uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.timestamps, o.calls
}

// from returns the index of the first span that ends at or after a timestamp.
func (o *Order) from(timestamp uint64) int {
	at, _ := slices.BinarySearchFunc(o.recent, timestamp, func(s span, t uint64) int { return cmp.Compare(s.last, t) })
	return at
}

// close forgets a call, and the spans that lie below the floor of every open call.
func (o *Order) close(c Call) {
	if o.open[c.floor]--; o.open[c.floor] == 0 {
		delete(o.open, c.floor)
	}
	lowest := o.highest
	for floor := range o.open {
		lowest = min(lowest, floor)
	}
	o.recent = o.recent[o.from(lowest+1):]
}
