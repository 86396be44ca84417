package liveness

import "time"

// periodPings is the length of a period of roundTrip: 20 seconds with the default settings.
const periodPings = 100

// roundTrip estimates the delay of a link as the shortest round trip of a ping in the current period
// and the one before. Busy processors delay most pings, but distance delays all of them.
type roundTrip struct {
	least   time.Duration // the estimate; 0 before the first ping
	current time.Duration // the shortest of this period
	pings   int
}

func (r *roundTrip) observe(took time.Duration) {
	switch {
	case r.pings == 0:
		r.least, r.current = took, took
	case r.pings%periodPings == 0:
		r.least, r.current = r.current, took
	}

	r.pings++
	r.least, r.current = min(r.least, took), min(r.current, took)
}
