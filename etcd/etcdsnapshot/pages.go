package etcdsnapshot

import (
	"encoding/binary"
	"hash/fnv"
)

// The layout of a bbolt file. It has the byte order of its machine, which is little-endian on all
// that Flotilla supports.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	branchPage   = 0x01
	leafPage     = 0x02
	metaPage     = 0x04
	freelistPage = 0x10

	bucketElement = 0x01 // the flag of a leaf's element whose value is a bucket

	metaPages = 2
)

var little = binary.LittleEndian

// pageHeader begins a node, which takes a page and Overflow further ones.
type pageHeader struct {
	ID       uint64
	Kind     uint16
	Count    uint16
	Overflow uint32
}

// The sizes of a pageHeader, of an element of a branch or a leaf, and of a bucket's root and sequence.
const (
	headerBytes  = 16
	elementBytes = 16
	bucketBytes  = 16
)

func (h pageHeader) appendTo(b []byte) []byte {
	b = little.AppendUint64(b, h.ID)
	b = little.AppendUint16(b, h.Kind)
	b = little.AppendUint16(b, h.Count)
	return little.AppendUint32(b, h.Overflow)
}

func decodeHeader(b []byte) pageHeader {
	return pageHeader{little.Uint64(b), little.Uint16(b[8:]), little.Uint16(b[10:]), little.Uint32(b[12:])}
}

// meta follows the header of the first two pages. The one with the higher Transaction counts.
type meta struct {
	Magic, Version, PageSize, Flags uint32

	Root, Sequence uint64 // of the bucket that has all others
	Freelist       uint64
	Pages          uint64 // in use; the file may be longer
	Transaction    uint64
	Checksum       uint64
}

const metaBytes = 64

func (m meta) appendTo(b []byte) []byte {
	b, _ = binary.Append(b, little, m) // it fails only for a type without a fixed size
	return b
}

func (m meta) sum() uint64 {
	h := fnv.New64a()
	_, _ = h.Write(m.appendTo(nil)[:metaBytes-8]) // it never fails
	return h.Sum64()
}

// element is a key of a leaf with its value, or the first key of a branch's child.
type element struct {
	key, value []byte
	flags      uint32
	child      uint64
	offset     int64 // of the value in the file; only a reader sets it
}

func (e element) size() int { return elementBytes + len(e.key) + len(e.value) }
