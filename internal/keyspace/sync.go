package keyspace

import "hash/crc32"

// Stamp identifies an encoded catalog. The checksum distinguishes two schedulers that chose the same
// revision. The zero value means that there is no catalog, not even that of revision 0.
type Stamp struct {
	Revision uint64
	Sum      uint32
}

// StampOf returns the stamp of an encoded catalog that has the given revision.
func StampOf(revision uint64, body []byte) Stamp { return Stamp{revision, crc32.ChecksumIEEE(body)} }

// Report is a store's request for a catalog other than its own. The scheduler holds the request for
// some seconds unless it has one. The store asks again at once, and so confirms what it has received.
type Report struct {
	Store   uint64
	Stamp   Stamp  // of the catalog that the store has saved and enforces
	Secured bool   // it has TLS, and names its stores, schedulers and administrators
	Offer   []byte // its catalog, if the last Update wanted it
}

// Update is the response to a Report. The zero value means that nothing has changed.
type Update struct {
	Catalog []byte // encoded; a store ignores a revision below its own
	Wanted  bool   // the scheduler asks for the store's catalog
}
