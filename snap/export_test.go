package snap

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/flotillakv/flotilla/engine"
)

// ReadAll takes a file apart as every reader does.
func ReadAll(b []byte) (Header, Manifest, error) {
	r, err := newReader(bytes.NewReader(b), "test", int64(len(b)))
	if err != nil {
		return Header{}, Manifest{}, err
	}
	m, err := r.finish()
	return r.header, m, err
}

// OpenChunk checks a chunk.
func OpenChunk(chunk []byte, of Manifest, want int64) ([]byte, error) {
	return openChunk(chunk, of, want)
}

// Meter is a meter.
type Meter struct{ m meter }

// Start begins to measure.
func (m *Meter) Start(now time.Time) { m.m.start(now) }

// Add counts bytes.
func (m *Meter) Add(now time.Time, n int) { m.m.add(now, n) }

// PerSecond is the rate.
func (m *Meter) PerSecond(now time.Time) float64 { return m.m.perSecond(now) }

// SealChunk fills the head of a chunk.
func SealChunk(chunk []byte, of Manifest, offset int64) { sealChunk(chunk, of, offset) }

// Reseal makes the checksums of a file's frames right, as far as there are frames.
func Reseal(b []byte) []byte {
	b = append(appendPreamble(nil), b[min(len(b), preambleBytes):]...)
	for at := preambleBytes; at+frameHeadBytes <= len(b); {
		n := int(binary.LittleEndian.Uint32(b[at+4:]))
		if n < 0 || n > len(b)-at-frameHeadBytes {
			break
		}
		payload := b[at+frameHeadBytes : at+frameHeadBytes+n]
		if frameKind(b[at]) == endFrame && n == endBytes {
			binary.LittleEndian.PutUint32(payload[8:], crc32.Checksum(b[:at], castagnoli))
		}
		head := frameHead(frameKind(b[at]), int64(at), payload)
		copy(b[at:], head[:])
		at += frameHeadBytes + n
	}
	return b
}

// Frame is a frame without its sums.
type Frame struct {
	kind    frameKind
	payload []byte
}

// HeaderFrame begins a file.
func HeaderFrame(h Header) Frame { return Frame{headerFrame, h.marshal()} }

// SectionFrame begins a family.
func SectionFrame(r engine.Range) Frame { return Frame{sectionFrame, marshalRange(r)} }

// RowsFrame has encoded rows.
func RowsFrame(rows string) Frame { return Frame{rowsFrame, []byte(rows)} }

// SectionEndFrame sums up frames of rows.
func SectionEndFrame(rows, size uint64, of ...Frame) Frame {
	s := Section{Rows: rows, Bytes: size}
	for _, f := range of {
		s.Checksum = crc32.Update(s.Checksum, castagnoli, f.payload)
	}
	return Frame{sectionEndFrame, s.marshal()}
}

// EndFrame ends a file; FileOf fills in its sum.
func EndFrame(rows uint64) Frame {
	return Frame{endFrame, endPayload(Manifest{Sections: []Section{{Rows: rows}}})}
}

// FileOf makes a file of frames, with all sums right.
func FileOf(frames ...Frame) []byte {
	b := appendPreamble(nil)
	for _, f := range frames {
		head := frameHead(f.kind, int64(len(b)), f.payload)
		b = append(append(b, head[:]...), f.payload...)
	}
	return Reseal(b)
}
