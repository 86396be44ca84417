package keys

import "encoding/binary"

// A new region behaves as if an entry of this index and term had been applied and
// compacted, so its first entry is InitialIndex+1. Starting above zero distinguishes an
// uninitialized follower from one that is up to date.
const (
	InitialIndex = 5
	InitialTerm  = 5
)

// The first byte of a key is its scope.
const (
	storePrefix    byte = 0x01
	regionPrefix   byte = 0x02
	progressPrefix byte = 0x03
)

// The last byte of a key is the kind of state.
const (
	identSuffix byte = 0x01

	regionStateSuffix byte = 0x01
	applyStateSuffix  byte = 0x02
)

// regionKeyBytes is the length of a region's key: prefix, id, suffix.
const regionKeyBytes = 1 + 8 + 1

// Kind identifies which of a region's states a key holds.
type Kind uint8

// The kinds. Their numbers are the key's last byte.
const (
	RegionState = Kind(regionStateSuffix)
	ApplyState  = Kind(applyStateSuffix)
)

// String returns the kind's name in logs and golden files.
func (k Kind) String() string {
	switch k {
	case RegionState:
		return "region state"
	case ApplyState:
		return "apply state"
	}
	return "unknown"
}

// StoreIdentKey returns the key of the engine's copy of the store identity.
func StoreIdentKey() []byte { return []byte{storePrefix, identSuffix} }

// RegionStateKey returns the key of a region's raft_serverpb.RegionLocalState.
func RegionStateKey(region uint64) []byte { return regionKey(region, regionStateSuffix) }

// ApplyStateKey returns the key of a region's apply state.
func ApplyStateKey(region uint64) []byte { return regionKey(region, applyStateSuffix) }

// Regions returns the range [from, to) of all keys of all regions.
func Regions() (from, to []byte) { return []byte{regionPrefix}, []byte{regionPrefix + 1} }

// Region returns the range [from, to) of all keys of one region.
func Region(region uint64) (from, to []byte) {
	return regionKey(region, 0), regionKey(region, 0xff)
}

// ProgressKey returns the key of one of an apply worker's progress rows.
func ProgressKey(worker uint32, slot byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{progressPrefix}, worker), slot)
}

// Progress returns the range [from, to) of all progress rows.
func Progress() (from, to []byte) { return []byte{progressPrefix}, []byte{progressPrefix + 1} }

// ParseRegion decodes a key of Regions; ok is false for any other key.
func ParseRegion(key []byte) (region uint64, kind Kind, ok bool) {
	if len(key) != regionKeyBytes || key[0] != regionPrefix {
		return 0, 0, false
	}
	kind = Kind(key[regionKeyBytes-1])
	if kind != RegionState && kind != ApplyState {
		return 0, 0, false
	}
	return binary.BigEndian.Uint64(key[1:]), kind, true
}

func regionKey(region uint64, suffix byte) []byte {
	key := make([]byte, 0, regionKeyBytes)
	key = append(key, regionPrefix)
	key = binary.BigEndian.AppendUint64(key, region)
	return append(key, suffix)
}
