package closedtime

import "github.com/flotillakv/flotilla/raftstore/region"

// position is a place in a region's log, and the epoch version for which it counts.
type position struct{ version, index uint64 }

// pair says that a region is closed at a time and a position. The zero value says nothing.
type pair struct {
	time uint64
	position
}

// holds reports whether a replica may serve reads up to the pair's time. The version must match: a
// merge adds keys that the pair does not cover.
func (p pair) holds(r region.Progress) bool {
	return p.time != 0 && p.version == versionOf(r.Region) && p.index <= r.Applied
}

// pairs is what a store knows about one replica: the newest pair that it has applied, and the next.
type pairs struct{ reached, next pair }

// best returns the latest pair that holds, or zero.
func (p *pairs) best(r region.Progress) pair {
	switch {
	case p == nil:
	case p.next.holds(r):
		return p.next
	case p.reached.holds(r):
		return p.reached
	}
	return pair{}
}

// add takes a pair from a leader. It keeps the next pair until the replica has reached or passed it.
// A replica that always lags a little would never reach a pair that is replaced in every round.
func (p *pairs) add(n pair, r region.Progress) {
	if p.next.holds(r) {
		p.reached, p.next = p.next, pair{}
	}
	switch version := versionOf(r.Region); {
	case n.time <= p.reached.time || n.version < version:
	case n.holds(r):
		p.reached = n
		if p.next.time <= n.time {
			p.next = pair{}
		}
	case p.next.time == 0, p.next.version < version, n.time > p.next.time && n.index <= p.next.index:
		p.next = n
	}
}
