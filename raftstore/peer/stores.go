package peer

import "time"

// Stores is an immutable table of the other stores' liveness. A nil table is empty.
type Stores struct {
	ByID map[uint64]StoreLiveness

	// Disk is the highest of their levels.
	Disk int32
}

// StoreLiveness is this store's knowledge of one other store.
type StoreLiveness struct {
	// Trusted numbers the unbroken period in which this store has received the other's
	// heartbeats; 0 if it receives none. Numbers are not reused.
	Trusted uint64

	// Trust is the other store's period for this one, from its latest response. Heard is this
	// store's clock just before it sent the heartbeat that was answered.
	Trust Trust
	Heard time.Duration

	// RoundTrip is the shortest time in which it has recently responded; 0 if it never has.
	RoundTrip time.Duration

	// Shared is true if the stores share a region, and so exchange heartbeats.
	Shared bool

	// Silent is for how long it has not answered, once that is an election time-out.
	Silent time.Duration

	// Disk is the disk usage level in its latest heartbeat.
	Disk int32

	// Condition describes its fitness to lead, as of that heartbeat. Its encoding is internal.
	Condition uint64

	// OneWay means that for some seconds its messages have arrived, and those of this store have not.
	// Unheard means that nothing has arrived from it, because it is down or a link is broken.
	OneWay, Unheard bool
}

// Trust identifies an unbroken period in which one store considers another alive. Life
// identifies the run of the trusting store, and Number is unique within it. The zero
// value identifies no period.
type Trust struct{ Life, Number uint64 }

// Of returns a store's entry, or zero if it has none.
func (s *Stores) Of(store uint64) StoreLiveness {
	if s == nil {
		return StoreLiveness{}
	}
	return s.ByID[store]
}
