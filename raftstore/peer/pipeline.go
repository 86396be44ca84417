package peer

import "time"

// A leader limits its entries in flight, so that the writes that wait share the next entry. That saves
// work when commits are slow because processors or disks are busy. When they are slow because of
// distance, it only makes a write wait for another round trip. So the limit grows with the distance.

// maxDistanceFactor keeps the entries in flight within Raft's window of messages.
const maxDistanceFactor = 64

// mayPropose reports whether another entry of writes may be in flight. A link is full with
// Config.InflightEntries for each whole millisecond of its round trip, and at least that many. Writes
// wait once the voters with full links can commit without the others.
func (p *Peer) mayPropose(stores *Stores) bool {
	factor := len(p.proposals.placed) / max(1, p.config.InflightEntries)
	if factor == 0 {
		return true
	}

	voters, full, distant := 0, 0, false
	for _, m := range p.region.Peers {
		if !votes(m) {
			continue
		}
		voters++
		switch link := stores.Of(m.StoreId); {
		case link.Silent != 0:
		case factor < min(int(link.RoundTrip/time.Millisecond), maxDistanceFactor):
			distant = true
		default:
			full++
		}
	}
	return distant && full <= voters/2
}
