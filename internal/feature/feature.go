package feature

// A Feature writes data that releases below its level cannot read.
type Feature int

// The features that code still asks for. kv/node/FORMAT.md lists what the other levels have added.
const (
	// Keyspaces is below the floor. It matters only for old data: a cluster without it has never had
	// a catalog of keyspaces and rights, so none can be lost.
	Keyspaces Feature = iota

	Pair           // numbered and rehearsed promotions, and credentials that two sites share
	CompressedEtcd // the version 4 of etcd's rows
)

// levels is the table of features. The level of a released feature never changes.
var levels = [...]uint64{
	Keyspaces:      4,
	Pair:           9,
	CompressedEtcd: 9,
}

// Floor is the lowest level at which a store serves clients, so nothing asks for the features up to
// it. A new cluster begins at the floor, and the stores of an older one request it when they start.
const Floor = 8

// TooOld completes a sentence about a server below the floor, and says what to do.
const TooOld = "is older than 0.6.0: stop the cluster and upgrade all its servers, or upgrade them to 0.6.0 first"

// Newest is the level of this release, which is the highest in the table.
const Newest = 9

// FirstRecorded is the lowest level that any release has stored and announced as a number.
const FirstRecorded = 2

// Level returns the level that must be in force before f is used.
func (f Feature) Level() uint64 { return levels[f] }

// In reports whether a level includes f.
func (f Feature) In(level uint64) bool { return level >= f.Level() }

// NewestFormat is the highest format of a data directory that this release opens.
const NewestFormat = Newest + 1

// Format returns the format of a store's or scheduler's data directory in which a recorded level is
// in force. Every release rejects the formats above that of its own level.
func Format(level uint64) int { return int(level) + 1 }

// OfFormat returns the level that a format records, or 0 if it records none.
func OfFormat(format int) uint64 {
	if format < Format(FirstRecorded) {
		return 0
	}
	return uint64(format - 1)
}
