package rafttest

import (
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/raft"
)

// leases knows which leaders would answer reads alone, in a world without clocks: a lease
// certainly runs as long as no member has ticked a whole election time-out since the
// round it counts from was sent. Members tick at arbitrary rates, so this is the least
// that every real clock would grant. Time that stands still for one and rushes for
// another is what tikv#9737 (R16) was about.
type leases struct {
	members []uint64       // that have ticked
	ticks   map[uint64]int // by member, across restarts
	sent    map[uint64]map[uint64]map[uint64]int
	held    map[uint64]map[uint64]int // by leader: the ticks when its lease began
	length  int
}

func newLeases() leases {
	return leases{
		ticks: map[uint64]int{}, sent: map[uint64]map[uint64]map[uint64]int{},
		held: map[uint64]map[uint64]int{}, length: Config(1, 1).ElectionTicks,
	}
}

// Tick passes time at a member and counts it.
func (g *Group) Tick(m *Member) {
	if l := &g.Checker.leases; !m.Node.Quiesced() {
		if l.ticks[m.ID]++; l.ticks[m.ID] == 1 {
			l.members = append(l.members, m.ID)
		}
	}
	m.Node.Tick()
}

// onReady follows what the caller of a leader does with its rounds.
func (l *leases) onReady(id uint64, rd *raft.Ready) {
	if rd.Role != nil {
		l.drop(id)
	}
	if rd.SentRound != 0 {
		if l.sent[id] == nil {
			l.sent[id] = map[uint64]map[uint64]int{}
		}
		l.sent[id][rd.SentRound] = maps.Clone(l.ticks)
	}
	if stamp := l.sent[id][rd.ConfirmedRound]; stamp != nil {
		l.held[id] = stamp
		maps.DeleteFunc(l.sent[id], func(round uint64, _ map[uint64]int) bool { return round <= rd.ConfirmedRound })
	}
}

func (l *leases) drop(id uint64) {
	delete(l.sent, id)
	delete(l.held, id)
}

// runs reports whether the lease of a leader runs for certain.
func (l *leases) runs(id uint64) bool {
	stamp := l.held[id]
	if stamp == nil {
		return false
	}
	return !slices.ContainsFunc(l.members, func(id uint64) bool { return l.ticks[id]-stamp[id] >= l.length })
}
