package gate

import (
	"bytes"
	"encoding/binary"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// errBehind is for a request to a keyspace that is newer than the store's catalog. The store does
// not wait for the catalog, because another replica can serve a read or a watch at once.
const errBehind soon = keyspace.AwaitsCatalog + ", and does not know this keyspace yet"

// checkDropped rejects a request that names a dropped keyspace. While the keyspace exists, its
// client may also reach other regions, because a lock can have its primary key there.
func checkDropped(x *keyspace.Index, r Request, p keyspace.Place) error {
	if r.Keyspace == 0 {
		return nil
	}

	k := p.Keyspace
	if k == nil || k.ID != r.Keyspace {
		if x.Predates(r.Keyspace) {
			return nil
		}
		k = x.WithID(r.Keyspace)
	}

	switch {
	case k == nil || k.State == keyspace.Tombstone:
		return keyspace.NotFound.Errorf("the client's keyspace, with the id %d, has been dropped: "+
			"see flotilla keyspace list, and connect again", r.Keyspace)
	case k.State == keyspace.Archived && r.Op != ScanLocks && r.Op != Resolve && r.Op != Finish:
		return archived(k) // an administrator may still end its locks
	}
	return nil
}

func archived(k *keyspace.Keyspace) error {
	return keyspace.NotEnabled.Errorf("%s has been dropped", nameOf(k))
}

// unlessBehind returns the reason for not serving a request, or errBehind if the request names a
// keyspace that the catalog predates. Such a catalog knows neither its keys nor its grants.
func unlessBehind(x *keyspace.Index, who keyspace.Caller, r Request, reason error) error {
	if r.Keyspace != 0 && x.Predates(r.Keyspace) && !x.Revokes(who) {
		return errBehind
	}
	return reason
}

// unlessUnknown is like unlessBehind for a request that names no keyspace, such as a backup's. It
// keeps a V2 keyspace whose creation the store has missed from appearing empty.
//
// The region's bounds reveal such a keyspace. It is enabled only after regions have been split at
// its bounds, and a replica applies that split before any write. For example, if the catalog ends
// with id 4, a region from id 5 to the end of the reserved range has no keys, but one from id 5 to
// id 6 may have some.
func unlessUnknown(x *keyspace.Index, r Request, p keyspace.Place, in *metapb.Region, reason error) error {
	if p.Mode == 0 || p.Keyspace != nil || reason != ErrEmpty && reason != errVacant {
		return reason
	}

	switch id, only := firstID(x, p.Mode, in); {
	case !only || !x.Predates(id):
		return reason
	case r.All:
		return errBehind
	case r.V2:
		return errVacant
	}
	return reason // V1 clients see no keyspace of API V2
}

// firstID returns the id at which a region of a reserved range begins, and whether all of its keys
// have that id.
func firstID(x *keyspace.Index, m keyspace.Mode, in *metapb.Region) (id uint32, only bool) {
	start, _ := mvcc.DecodeKey(in.StartKey)
	var prefix [4]byte
	copy(prefix[:], start)
	prefix[0] = 0 // the mode

	id = binary.BigEndian.Uint32(prefix[:])
	return id, id <= keyspace.MaxID && bytes.Compare(in.EndKey, x.Bound(m.Range(id).End)) <= 0
}
