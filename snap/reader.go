package snap

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// reader decodes a file and checks every byte of it:
//
//	for r.nextSection() {
//		for r.nextRow() { ... r.key, r.value }
//	}
//	if r.err != nil { ... }
//
// The rows are known to be complete and valid only after nextSection has returned false
// without an error.
type reader struct {
	in   *bufio.Reader
	name string
	size int64 // of the file

	offset   int64
	sum      uint32 // of everything before offset
	header   Header
	manifest Manifest
	ranges   []engine.Range // of the sections so far
	ends     []int64        // where they ended
	payload  []byte         // of the frame read last

	within  bool         // a section
	at      engine.Range // the section's
	section Section
	rows    []byte // left of the rows frame
	rowsAt  int64  // where the frame of the row begins
	first   bool   // the next row is the section's first

	key, value []byte // valid until the next call
	err        error
}

// newReader reads the header. The size bounds allocations.
func newReader(in io.Reader, name string, size int64) (*reader, error) {
	r := &reader{in: bufio.NewReaderSize(in, ioBytes), name: name, size: size}
	if size < smallestFile {
		return nil, r.corrupt("the file is cut off")
	}
	preamble := make([]byte, preambleBytes)
	if !r.fill(preamble) {
		return nil, r.err
	}
	if err := checkPreamble(name, preamble); err != nil {
		return nil, err
	}
	kind, ok := r.frame()
	if !ok {
		return nil, r.err
	}
	if r.header, ok = unmarshalHeader(r.payload); !ok || kind != headerFrame {
		return nil, r.corrupt("invalid header")
	}
	r.manifest.Key = r.header.Key
	return r, nil
}

func (r *reader) corrupt(what string) error {
	r.err = &Corrupt{File: r.name, Offset: r.offset, What: what}
	return r.err
}

// fill reads all of b and counts it.
func (r *reader) fill(b []byte) bool {
	if _, err := io.ReadFull(r.in, b); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			r.err = r.corrupt("the file is cut off")
		} else {
			r.err = errors.Wrapf(err, "read snapshot %s", r.name)
		}
		return false
	}
	r.sum = crc32.Update(r.sum, castagnoli, b)
	r.offset += int64(len(b))
	return true
}

// frame reads the next frame into payload.
func (r *reader) frame() (frameKind, bool) {
	at := r.offset
	var head [frameHeadBytes]byte
	if !r.fill(head[:]) {
		return 0, false
	}
	n := int64(binary.LittleEndian.Uint32(head[4:]))
	if n > maxFrameBytes || n > r.size-r.offset {
		r.offset = at
		r.corrupt("invalid length of a frame")
		return 0, false
	}
	if int64(cap(r.payload)) < n {
		r.payload = make([]byte, n)
	}
	r.payload = r.payload[:n]
	if !r.fill(r.payload) {
		return 0, false
	}
	if frameSum(at, head[:8], r.payload) != binary.LittleEndian.Uint32(head[8:]) {
		r.offset = at
		r.corrupt("wrong checksum of a frame")
		return 0, false
	}
	return frameKind(head[0]), true
}

// nextSection skips the remaining rows and moves to the next column family.
func (r *reader) nextSection() bool {
	for r.within {
		if !r.nextRow() && r.err != nil {
			return false
		}
	}
	if r.err != nil {
		return false
	}
	before := r.sum
	kind, ok := r.frame()
	switch {
	case !ok:
		return false
	case kind == endFrame:
		r.end(before)
		return false
	case kind != sectionFrame:
		r.corrupt("frame out of place")
		return false
	}
	if r.at, ok = unmarshalRange(r.payload); !ok {
		r.corrupt("invalid range of a column family")
		return false
	}
	if n := len(r.manifest.Sections); n > 0 && r.manifest.Sections[n-1].CF >= r.at.CF {
		r.corrupt("column family out of order")
		return false
	}
	r.ranges = append(r.ranges, r.at)
	r.section = Section{CF: r.at.CF}
	r.within, r.first = true, true
	return true
}

// nextRow goes to the next row of the section.
func (r *reader) nextRow() bool {
	if r.err != nil || !r.within {
		return false
	}
	newFrame := len(r.rows) == 0
	if newFrame && !r.rowsFrame() {
		return false
	}
	return r.row(newFrame)
}

// rowsFrame reads the next frame of rows, or the end of the section.
func (r *reader) rowsFrame() bool {
	at := r.offset
	kind, ok := r.frame()
	switch {
	case !ok:
		return false
	case kind == sectionEndFrame:
		r.endSection()
		return false
	case kind != rowsFrame || len(r.payload) == 0:
		r.corrupt("frame out of place")
		return false
	}
	r.section.Checksum = crc32.Update(r.section.Checksum, castagnoli, r.payload)
	r.rows, r.rowsAt = r.payload, at
	return true
}

// row decodes the row at the beginning of rows. The first of a frame has its whole key;
// the others share a prefix with the key before.
func (r *reader) row(newFrame bool) bool {
	shared, ok1 := r.uvarint()
	own, ok2 := r.uvarint()
	value, ok3 := r.uvarint()
	left := uint64(len(r.rows))
	if !ok1 || !ok2 || !ok3 || own > left || value > left-own || shared > uint64(len(r.key)) || newFrame && shared > 0 {
		r.corrupt("invalid lengths of a row")
		return false
	}
	suffix := r.rows[:own]
	if !r.first && bytes.Compare(r.key[shared:], suffix) >= 0 {
		r.corrupt("key out of order")
		return false
	}
	r.key = append(r.key[:shared], suffix...)
	r.value = r.rows[own : own+value : own+value]
	r.rows = r.rows[own+value:]
	r.first = false
	if !r.at.Contains(r.key) {
		r.corrupt("key outside the range")
		return false
	}
	r.section.Rows++
	r.section.Bytes += uint64(len(r.key) + len(r.value))
	return true
}

func (r *reader) uvarint() (uint64, bool) {
	n, used := binary.Uvarint(r.rows)
	if used <= 0 {
		return 0, false
	}
	r.rows = r.rows[used:]
	return n, true
}

// endSection checks the section against the writer's totals.
func (r *reader) endSection() {
	if !bytes.Equal(r.payload, r.section.marshal()) {
		r.corrupt("wrong sums of a column family")
		return
	}
	r.manifest.Sections = append(r.manifest.Sections, r.section)
	r.ends = append(r.ends, r.offset)
	r.within, r.key = false, r.key[:0]
}

// end checks the file against its end frame. before is the checksum up to it.
func (r *reader) end(before uint32) {
	r.manifest.Checksum, r.manifest.Bytes = before, r.offset
	if !bytes.Equal(r.payload, endPayload(r.manifest)) {
		r.corrupt("wrong sums of the file")
		return
	}
	if _, err := r.in.ReadByte(); err == nil || r.offset != r.size {
		r.corrupt("bytes after the end")
	} else if !errors.Is(err, io.EOF) {
		r.err = errors.Wrapf(err, "read snapshot %s", r.name)
	}
}

// finish reads the rest of the file and returns its manifest.
func (r *reader) finish() (Manifest, error) {
	for r.nextSection() {
		for r.nextRow() {
		}
	}
	return r.manifest, r.err
}
