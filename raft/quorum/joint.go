package quorum

import "slices"

// Joint is the voters of a group: those of the configuration in force and, while a change
// is in progress, those of the configuration it leaves. Outside a change Outgoing is
// empty.
type Joint struct {
	Incoming, Outgoing Majority
}

// Contains reports whether id votes in either half.
func (j Joint) Contains(id uint64) bool {
	return j.Incoming.Contains(id) || j.Outgoing.Contains(id)
}

// IDs returns the voters of both halves, sorted, each once.
func (j Joint) IDs() []uint64 {
	ids := slices.Concat(j.Incoming, j.Outgoing)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Without returns the configuration without the given voters.
func (j Joint) Without(ids []uint64) Joint {
	return Joint{Incoming: j.Incoming.without(ids), Outgoing: j.Outgoing.without(ids)}
}

// Reached returns the largest number that a majority of both halves is at or beyond.
func (j Joint) Reached(at func(id uint64) uint64) uint64 {
	return min(j.Incoming.Reached(at), j.Outgoing.Reached(at))
}

// Vote is won when both halves are won, and lost when either is.
func (j Joint) Vote(ballot func(id uint64) Ballot) Result {
	incoming, outgoing := j.Incoming.Vote(ballot), j.Outgoing.Vote(ballot)
	switch {
	case incoming == outgoing:
		return incoming
	case incoming == Lost || outgoing == Lost:
		return Lost
	default:
		return Pending
	}
}
