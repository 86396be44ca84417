package mvcc

import "encoding/binary"

// A transaction's key is stored as groups of eight bytes, each followed by a marker: 0xff
// if more groups follow, or else 0xff minus the number of zero bytes that pad the last
// group. Encoded keys therefore sort like user keys, and none is a prefix of another. A
// version's key appends eight bytes of timestamp.
const (
	groupBytes = 8
	moreGroups = 0xff
)

// EncodeKey returns the stored form of a user key.
func EncodeKey(key []byte) []byte {
	encoded := make([]byte, 0, (len(key)/groupBytes+1)*(groupBytes+1))
	for {
		group := key[:min(groupBytes, len(key))]
		key = key[len(group):]
		fill := groupBytes - len(group)
		encoded = append(encoded, group...)
		encoded = append(encoded, make([]byte, fill)...)
		encoded = append(encoded, byte(moreGroups-fill))
		if fill > 0 {
			return encoded
		}
	}
}

// AlignSplitKey truncates a row's key to its encoded user key, so that a split there keeps
// a key's lock and versions in one region. It returns a key that is not encoded unchanged.
func AlignSplitKey(key []byte) []byte {
	if n := encodedLen(key); n > 0 {
		return key[:n:n]
	}
	return key
}

// IsEncodedKey reports whether the whole key is one encoded user key. A region of a transactional
// cluster must begin at such a key, because clients decode the bounds of regions.
func IsEncodedKey(key []byte) bool { return len(key) > 0 && encodedLen(key) == len(key) }

// encodedLen returns the length of the encoded user key that key begins with, 0 when it
// begins with none.
func encodedLen(key []byte) int {
	for at := 0; at+groupBytes < len(key); at += groupBytes + 1 {
		marker := key[at+groupBytes]
		if marker == moreGroups {
			continue
		}
		fill := int(moreGroups - marker)
		if fill > groupBytes {
			return 0
		}
		for _, b := range key[at+groupBytes-fill : at+groupBytes] {
			if b != 0 {
				return 0
			}
		}
		return at + groupBytes + 1
	}
	return 0
}

// timeBytes is the length of the time at the end of a version's key.
const timeBytes = 8

// DecodeKey returns the user key that an encoded one, or the key of a version, stands
// for; ok is false when it is neither.
func DecodeKey(row []byte) (key []byte, ok bool) {
	return AppendDecoded(make([]byte, 0, encodedLen(row)), row)
}

// AppendDecoded is like DecodeKey, but appends the user key to dst. It needs less room than row.
func AppendDecoded(dst, row []byte) (_ []byte, ok bool) {
	n := encodedLen(row)
	if n == 0 {
		return nil, false
	}
	for at := 0; at < n; at += groupBytes + 1 {
		dst = append(dst, row[at:at+groupBytes]...)
	}
	return dst[:len(dst)-int(moreGroups-row[n-1])], true
}

// versionKey returns the row key of an encoded key at a time. Later times sort first.
func versionKey(key []byte, at uint64) []byte {
	return appendVersionKey(make([]byte, 0, len(key)+timeBytes), key, at)
}

func appendVersionKey(dst, key []byte, at uint64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, key...), ^at)
}

// splitVersion splits a version's row key into the encoded key and the timestamp.
func splitVersion(row []byte) (key []byte, at uint64, ok bool) {
	n := len(row) - timeBytes
	if n <= 0 {
		return nil, 0, false
	}
	return row[:n], ^binary.BigEndian.Uint64(row[n:]), true
}

// After returns a key that follows all rows of an encoded key and precedes those of every
// later one.
func After(key []byte) []byte {
	return appendAfter(make([]byte, 0, len(key)+timeBytes+1), key)
}

func appendAfter(dst, key []byte) []byte {
	return append(append(dst, key...), 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff)
}
