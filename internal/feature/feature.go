package feature

// A Feature writes data that releases below its level cannot read.
type Feature int

// The features. Raw keys need none: they have level 0, as has a release that sends no level.
const (
	Transactions      Feature = iota // commits in two phases
	AsyncCommit                      // locks of async commit, and commits in one phase
	GarbageCollection                // floors of regions, and conditional deletes of expired values
	SharedProgress                   // one row for the applied indexes of several regions
	PessimisticLocks                 // locks that are taken before the prewrite
	Keyspaces                        // the catalog of keyspaces and rights, and raw rows in a transactional cluster
	ResetTimes                       // the time of a region's last range deletion, which watches need
	Deadlines                        // locks and versions that expire
	BackupPermission                 // the users who may back up the cluster
	BackupLists                      // the scheduler's lists of reported backups
	KeyspaceKinds                    // keyspaces that hold only one kind of key
	ZoneSettings                     // leader-zones and isolation-level, which only the schedulers must know
	ValueHeads                       // locks and versions that repeat the head of a long value
	RevokedUsers                     // revocations of all certificates of a user
	Tokens                           // the catalog's tokens, and callers who have shown one to a gateway
	OmittedValues                    // the format 3 of etcd keyspaces, whose rows stores and schedulers read
	Standby                          // the catalog's role, by which a cluster serves no application
	Pair                             // numbered and rehearsed promotions, and credentials that two sites share
)

// levels is the table of features. The level of a released feature never changes.
var levels = [...]uint64{
	Transactions:      1,
	AsyncCommit:       2,
	GarbageCollection: 2,
	SharedProgress:    2,
	PessimisticLocks:  3,
	Keyspaces:         4,
	ResetTimes:        5,
	Deadlines:         6,
	BackupPermission:  6,
	BackupLists:       6,
	KeyspaceKinds:     6,
	ZoneSettings:      6,
	ValueHeads:        6, // the first release of this level writes none, and ignores them
	RevokedUsers:      7,
	Tokens:            7,
	OmittedValues:     8,
	Standby:           8,
	Pair:              9,
}

// Floor is the lowest level at which a store serves clients, so nothing asks for the features up to
// it. A new cluster begins at the floor, and the stores of an older one request it when they start.
const Floor = 8

// TooOld completes a sentence about a server below the floor, and says what to do.
const TooOld = "is older than 0.6.0: stop the cluster and upgrade all its servers, or upgrade them to 0.6.0 first"

// Newest is the level of this release, which is the highest in the table.
const Newest = 9

// FirstRecorded is the lowest level that is stored and announced as a number. The levels below it
// follow from the cluster's kind of data.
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
