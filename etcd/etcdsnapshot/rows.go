package etcdsnapshot

import "encoding/binary"

// The buckets of etcd that this package fills or reads.
const (
	keyBucket   = "key"
	leaseBucket = "lease"
	metaBucket  = "meta"
	userBucket  = "authUsers"
)

// buckets has all that etcd creates, in order.
var buckets = []string{
	"alarm", "auth", "authRoles", userBucket, "cluster", keyBucket, leaseBucket, "members", "members_removed", metaBucket,
}

// compactionMarks are the keys in metaBucket whose values are the compacted revision.
var compactionMarks = []string{"finishedCompactRev", "scheduledCompactRev"}

const (
	revisionBytes = 17
	deletionMark  = 't' // follows the revision in the key of a row that deletes

	// maxRevision leaves room for all that an import and later writes add.
	maxRevision = 1 << 62
)

// encodeRevision returns the key of a row. sub orders the rows of one revision.
func encodeRevision(revision, sub int64) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, revisionBytes+1), uint64(revision))
	return binary.BigEndian.AppendUint64(append(b, '_'), uint64(sub))
}

func decodeRevision(b []byte) (revision int64, valid bool) {
	if len(b) != revisionBytes || b[8] != '_' {
		return 0, false
	}
	revision = int64(binary.BigEndian.Uint64(b))
	return revision, revision >= 0 && revision <= maxRevision
}

func encodeLeaseID(id int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(id)) }
