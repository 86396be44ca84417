package fitness

// Weakness is a set of reasons why a store should not lead. It is 0 for a store that is fit. Of two
// stores, the one with the smaller value is the better leader.
type Weakness uint8

// The weaknesses, from the mildest to the worst. Processes exchange these values.
const (
	NoScheduler Weakness = 1 << iota // it still serves raw keys
	SlowDisk
	FullDisk
	StalledDisk
	BelowFloor // it serves no clients until feature.Floor is in force
)

// String describes the worst weakness, as in "store 3 has a full disk".
func (w Weakness) String() string {
	switch {
	case w&BelowFloor != 0:
		return "waits for the feature level"
	case w&StalledDisk != 0:
		return "has a stalled disk"
	case w&FullDisk != 0:
		return "has a full disk"
	case w&SlowDisk != 0:
		return "has a slow disk"
	case w&NoScheduler != 0:
		return "cannot reach the scheduler"
	case w != 0:
		return "is not fit to lead" // for a reason of a later release
	}
	return "is fit to lead"
}

// Condition is what a store tells the other stores about itself. Its lowest byte is its Weakness.
// It is 0 for a store of an earlier release.
type Condition uint64

// These signs are not delayed. They let another store tell its own fault from one that all have.
const (
	inContact Condition = 1 << (8 + iota) // with the leading scheduler
	lateSyncs                             // lately
)

// Weakness returns why the store should not lead.
func (c Condition) Weakness() Weakness { return Weakness(c) }
