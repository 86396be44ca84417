package snap

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/flotillakv/flotilla/engine"
)

// Format is the version this package writes and the newest it reads.
const Format = 1

const (
	magic          = "FLOTSNP\n"
	preambleBytes  = 16 // magic, format, checksum
	frameHeadBytes = 12 // kind, three zeros, length, checksum
	endBytes       = 16 // rows of the file, checksum up to here, four zeros

	// smallestFile has a preamble, an empty header and an end.
	smallestFile = preambleBytes + frameHeadBytes + headerFixed + frameHeadBytes + endBytes

	// blockBytes is the size of rows frames: a frame ends with the row that fills it.
	blockBytes = 64 << 10

	// maxRowBytes bounds key and value of one row, far above what an engine takes
	// in one batch.
	maxRowBytes = 32 << 20
	// maxFrameBytes bounds a frame's payload: a row after an almost full block.
	maxFrameBytes = maxRowBytes + blockBytes + 64
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// frameKind is on disk and must not change.
type frameKind byte

const (
	headerFrame     frameKind = 1 // region, term, index, descriptor, configuration
	sectionFrame    frameKind = 2 // a column family begins: its number and its range
	rowsFrame       frameKind = 3
	sectionEndFrame frameKind = 4 // rows, bytes and checksum of the family
	endFrame        frameKind = 5 // rows and checksum of the file
)

// appendPreamble begins a file.
func appendPreamble(b []byte) []byte {
	at := len(b)
	b = append(b, magic...)
	b = binary.LittleEndian.AppendUint32(b, Format)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[at:], castagnoli))
}

// checkPreamble distinguishes "newer" from "damaged". REQUIRES: b has preambleBytes.
func checkPreamble(name string, b []byte) error {
	if string(b[:8]) != magic || crc32.Checksum(b[:12], castagnoli) != binary.LittleEndian.Uint32(b[12:]) {
		return &Corrupt{File: name, What: "not the beginning of a snapshot"}
	}
	switch format := binary.LittleEndian.Uint32(b[8:]); {
	case format > Format:
		return &Newer{File: name, Format: format, Known: Format}
	case format == 0:
		return &Corrupt{File: name, Offset: 8, What: "format 0"}
	}
	return nil
}

// frameHead returns the head of a frame that begins at offset. The offset is part of
// the checksum, so that a frame in the wrong place is a damaged one.
func frameHead(kind frameKind, offset int64, payload []byte) (head [frameHeadBytes]byte) {
	head[0] = byte(kind)
	binary.LittleEndian.PutUint32(head[4:], uint32(len(payload)))
	binary.LittleEndian.PutUint32(head[8:], frameSum(offset, head[:8], payload))
	return head
}

func frameSum(offset int64, head, payload []byte) uint32 {
	var at [8]byte
	binary.LittleEndian.PutUint64(at[:], uint64(offset))
	sum := crc32.Update(crc32.Checksum(at[:], castagnoli), castagnoli, head)
	return crc32.Update(sum, castagnoli, payload)
}

const headerFixed = 3*8 + 2 // and an empty descriptor and configuration

func (h Header) marshal() []byte {
	b := make([]byte, 0, headerFixed+len(h.Descriptor)+len(h.ConfState)+2*binary.MaxVarintLen32)
	b = binary.LittleEndian.AppendUint64(b, h.Region)
	b = binary.LittleEndian.AppendUint64(b, h.Term)
	b = binary.LittleEndian.AppendUint64(b, h.Index)
	b = appendBytes(b, h.Descriptor)
	return appendBytes(b, h.ConfState)
}

func unmarshalHeader(b []byte) (h Header, ok bool) {
	if len(b) < headerFixed {
		return h, false
	}
	h.Region = binary.LittleEndian.Uint64(b)
	h.Term = binary.LittleEndian.Uint64(b[8:])
	h.Index = binary.LittleEndian.Uint64(b[16:])
	b = b[24:]
	if h.Descriptor, b, ok = cutBytes(b); !ok {
		return h, false
	}
	h.ConfState, b, ok = cutBytes(b)
	return h, ok && len(b) == 0
}

func marshalRange(r engine.Range) []byte {
	b := []byte{byte(r.CF)}
	b = appendBytes(b, r.From)
	return appendBytes(b, r.To)
}

func unmarshalRange(b []byte) (r engine.Range, ok bool) {
	if len(b) == 0 {
		return r, false
	}
	r.CF = engine.CF(b[0])
	if r.From, b, ok = cutBytes(b[1:]); !ok {
		return r, false
	}
	r.To, b, ok = cutBytes(b)
	return r, ok && len(b) == 0 && validateRange(r) == nil
}

const sectionEndBytes = 8 + 8 + 4

func (s Section) marshal() []byte {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, sectionEndBytes), s.Rows)
	b = binary.LittleEndian.AppendUint64(b, s.Bytes)
	return binary.LittleEndian.AppendUint32(b, s.Checksum)
}

func endPayload(m Manifest) []byte {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, endBytes), m.Rows())
	b = binary.LittleEndian.AppendUint32(b, m.Checksum)
	return binary.LittleEndian.AppendUint32(b, 0)
}

// appendBytes appends a length and the bytes.
func appendBytes(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

// cutBytes is the inverse of appendBytes; the field is a copy.
func cutBytes(b []byte) (field, rest []byte, ok bool) {
	n, used := binary.Uvarint(b)
	if used <= 0 || n > uint64(len(b)-used) {
		return nil, nil, false
	}
	b = b[used:]
	return append([]byte(nil), b[:n]...), b[n:], true
}
