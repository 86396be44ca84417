// Package etcdrow has what gateways, stores and schedulers share of the rows of a keyspace with etcd's
// API. etcd/etcdstore/FORMAT.md describes these rows.
package etcdrow

import "encoding/binary"

// The first byte of every value is a version. No value is empty, so nil means a missing row.
const (
	FirstVersion = 1

	// The entries and the folded position have the keyspace's format as their version.
	UpgradedVersion      = 2 // the sequencer renews leases in memory
	OmittedValuesVersion = 3 // a large deletion omits the previous values
	CompressedVersion    = 4 // the row of a key may have this version too, and then has a compressed value

	NewestVersion = CompressedVersion
)

// The first byte of a row's key. None of them is text, so a stray key is not mistaken for a row.
const (
	Fold byte = 1 + iota
	Lease
	Due
	Bound
	Key
	Journal
	History // these two follow the journal, so that a round reads all three in one scan
	Turn
	End
)

// JournalKeyBytes is the length of the key of an entry's row.
const JournalKeyBytes = 1 + 3*8

// Parse reads the first numbers of a value of any version.
func Parse(value []byte, numbers ...*int64) (rest []byte, valid bool) {
	if len(value) == 0 || value[0] < FirstVersion || value[0] > NewestVersion {
		return nil, false
	}
	return ParseNumbers(value[1:], numbers...)
}

// ParseNumbers is like Parse, for bytes that do not begin with a version.
func ParseNumbers(encoded []byte, numbers ...*int64) (rest []byte, valid bool) {
	for _, n := range numbers {
		var size int
		if *n, size = binary.Varint(encoded); size <= 0 {
			return nil, false
		}
		encoded = encoded[size:]
	}
	return encoded, true
}
