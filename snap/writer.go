package snap

import (
	"bufio"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/flotillakv/flotilla/engine"
)

const ioBytes = 256 << 10 // of one write or read

// writer makes a file: a header, then sections with rows, then the end. The first error
// sticks and is returned by every later call.
type writer struct {
	out      *bufio.Writer
	offset   int64
	sum      uint32 // of everything before offset
	manifest Manifest
	section  Section // the one under way
	block    []byte
	last     []byte // key of the row before in the block
	err      error
}

func newWriter(out io.Writer, h Header) *writer {
	w := &writer{out: bufio.NewWriterSize(out, ioBytes), manifest: Manifest{Key: h.Key}}
	w.write(appendPreamble(nil))
	w.frame(headerFrame, h.marshal())
	return w
}

func (w *writer) write(b []byte) {
	if w.err != nil {
		return
	}
	w.sum = crc32.Update(w.sum, castagnoli, b)
	w.offset += int64(len(b))
	_, w.err = w.out.Write(b)
}

func (w *writer) frame(kind frameKind, payload []byte) {
	if len(payload) > maxFrameBytes && w.err == nil {
		w.err = &TooLarge{What: "frame", Bytes: int64(len(payload)), Max: maxFrameBytes}
	}
	head := frameHead(kind, w.offset, payload)
	w.write(head[:])
	w.write(payload)
}

func (w *writer) beginSection(r engine.Range) error {
	w.section = Section{CF: r.CF}
	w.frame(sectionFrame, marshalRange(r))
	return w.err
}

// row adds a row. Keys of a section come in ascending order.
func (w *writer) row(key, value []byte) error {
	if n := len(key) + len(value); n > maxRowBytes && w.err == nil {
		w.err = &TooLarge{What: "row", Bytes: int64(n), Max: maxRowBytes}
	}
	if w.err != nil {
		return w.err
	}
	shared := 0
	if len(w.block) > 0 {
		shared = sharedPrefix(w.last, key)
	}
	w.block = binary.AppendUvarint(w.block, uint64(shared))
	w.block = binary.AppendUvarint(w.block, uint64(len(key)-shared))
	w.block = binary.AppendUvarint(w.block, uint64(len(value)))
	w.block = append(w.block, key[shared:]...)
	w.block = append(w.block, value...)
	w.last = append(w.last[:0], key...)
	w.section.Rows++
	w.section.Bytes += uint64(len(key) + len(value))
	if len(w.block) >= blockBytes {
		w.endBlock()
	}
	return w.err
}

func (w *writer) endBlock() {
	if len(w.block) == 0 {
		return
	}
	w.section.Checksum = crc32.Update(w.section.Checksum, castagnoli, w.block)
	w.frame(rowsFrame, w.block)
	w.block = w.block[:0]
}

func (w *writer) endSection() error {
	w.endBlock()
	w.frame(sectionEndFrame, w.section.marshal())
	w.manifest.Sections = append(w.manifest.Sections, w.section)
	return w.err
}

// end completes the file, which is not synced yet.
func (w *writer) end() (Manifest, error) {
	w.manifest.Checksum = w.sum
	w.frame(endFrame, endPayload(w.manifest))
	w.manifest.Bytes = w.offset
	if w.err == nil {
		w.err = w.out.Flush()
	}
	return w.manifest, w.err
}

func sharedPrefix(a, b []byte) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}
