package logstore

import (
	"encoding/binary"
	"hash/crc32"
)

// The frames of FORMAT.md: the header of a segment and the header of a group.
const (
	blockBytes = 4 << 10 // groups begin at multiples of it and are padded to it

	// FormatVersion is the newest format of segments this program reads, and the
	// one it writes.
	FormatVersion = 1

	segmentMagic       = "FLOTLOG\n"
	segmentHeaderBytes = 64

	groupMagic       = "FGRP"
	groupHeaderBytes = 32
	// maxGroupBytes bounds a group with its header and padding, so that places in
	// it fit 32 bits with room to spare.
	maxGroupBytes = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

func alignUp(n int64) int64 { return (n + blockBytes - 1) &^ (blockBytes - 1) }

// segmentHeader is the first block of a segment.
type segmentHeader struct {
	number     uint64
	generation uint64 // of this use of the file; every group of it carries it
	size       int64  // of the file, header included
}

func (h segmentHeader) encode() []byte {
	b := make([]byte, blockBytes)
	copy(b, segmentMagic)
	binary.LittleEndian.PutUint32(b[8:], FormatVersion)
	binary.LittleEndian.PutUint64(b[16:], h.number)
	binary.LittleEndian.PutUint64(b[24:], h.generation)
	binary.LittleEndian.PutUint64(b[32:], uint64(h.size))
	binary.LittleEndian.PutUint32(b[12:], segmentHeaderSum(b))
	return b
}

// segmentHeaderSum covers the header without the sum itself.
func segmentHeaderSum(b []byte) uint32 {
	return crc32.Update(checksum(b[:12]), castagnoli, b[16:segmentHeaderBytes])
}

func decodeSegmentHeader(file string, b []byte) (segmentHeader, error) {
	if string(b[:8]) != segmentMagic {
		return segmentHeader{}, &Corrupt{File: file, What: "not a segment of a raft log"}
	}
	if segmentHeaderSum(b) != binary.LittleEndian.Uint32(b[12:]) {
		return segmentHeader{}, &Corrupt{File: file, What: "segment header fails its checksum"}
	}
	if format := binary.LittleEndian.Uint32(b[8:]); format > FormatVersion {
		return segmentHeader{}, &Newer{File: file, Format: format, Known: FormatVersion}
	}
	return segmentHeader{
		number:     binary.LittleEndian.Uint64(b[16:]),
		generation: binary.LittleEndian.Uint64(b[24:]),
		size:       int64(binary.LittleEndian.Uint64(b[32:])),
	}, nil
}

// groupHeader precedes the records of one Write.
type groupHeader struct {
	payload    uint32 // bytes of records after the header
	previous   uint32 // the sum of the group before this one
	generation uint64
	sequence   uint64 // counts groups from 1, over all segments
}

// seal writes the header of the group that b holds, header room included, and
// returns its sum.
func (h groupHeader) seal(b []byte) (sum uint32) {
	copy(b, groupMagic)
	binary.LittleEndian.PutUint32(b[8:], h.payload)
	binary.LittleEndian.PutUint32(b[12:], h.previous)
	binary.LittleEndian.PutUint64(b[16:], h.generation)
	binary.LittleEndian.PutUint64(b[24:], h.sequence)
	sum = checksum(b[8 : groupHeaderBytes+int(h.payload)])
	binary.LittleEndian.PutUint32(b[4:], sum)
	return sum
}

// decodeGroupHeader reads the header at the start of b. It does not check the
// sum: that needs the payload.
func decodeGroupHeader(b []byte) (h groupHeader, sum uint32, ok bool) {
	if string(b[:4]) != groupMagic {
		return groupHeader{}, 0, false
	}
	return groupHeader{
		payload:    binary.LittleEndian.Uint32(b[8:]),
		previous:   binary.LittleEndian.Uint32(b[12:]),
		generation: binary.LittleEndian.Uint64(b[16:]),
		sequence:   binary.LittleEndian.Uint64(b[24:]),
	}, binary.LittleEndian.Uint32(b[4:]), true
}
