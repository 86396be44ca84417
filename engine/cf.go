package engine

// CF is a column family: a key space of its own. The set is closed.
type CF uint8

// The families. Their numbers are on disk (a one-byte key prefix in badgerdb
// and pebbledb) and must not change.
const (
	Default CF = 1 // transactions: values too long for their write record
	Lock    CF = 2 // transactions: locks
	Write   CF = 3 // transactions: commit and rollback records
	Raw     CF = 4 // raw keys, as the user gave them
	Local   CF = 5 // the store's own: region and apply state
)

// CFs are all families, in the order of their numbers.
var CFs = [...]CF{Default, Lock, Write, Raw, Local}

// String returns the family's name on the wire, in logs and in golden files.
func (cf CF) String() string {
	switch cf {
	case Default:
		return "default"
	case Lock:
		return "lock"
	case Write:
		return "write"
	case Raw:
		return "raw"
	case Local:
		return "local"
	}
	return "unknown"
}

// Valid reports whether cf is one of the families.
func (cf CF) Valid() bool { return cf >= Default && cf <= Local }
