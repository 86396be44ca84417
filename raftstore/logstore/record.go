package logstore

import (
	"encoding/binary"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"
)

// kind of a record. The numbers are on disk (FORMAT.md).
type kind uint8

const (
	entriesAppended kind = 1
	hardStateSet    kind = 2
	stateSet        kind = 3
	stateDeleted    kind = 4
	compacted       kind = 5
	destroyed       kind = 6
	purged          kind = 7
	begun           kind = 8
)

// record is one change as it lies in a group: an op whose entries are places in
// the group's bytes. Writing and recovery publish the same records.
type record struct {
	op
	first  uint64  // entriesAppended: index of the first entry
	places []place // entriesAppended: one for each entry
}

// place is where an entry lies within its group's bytes, and its term.
type place struct {
	term           uint64
	offset, length uint32
	sum            uint32
}

// encoder lays ops out as records, for one group after the other.
type encoder struct {
	buf     []byte
	records []record
	places  []place
}

// keepBufferBytes is how large the buffer may stay between two groups.
const keepBufferBytes = 4 << 20

// begin starts a group of about the given size, after room for its header.
func (enc *encoder) begin(room, bytes int) {
	enc.buf = slices.Grow(enc.buf[:0], max(room, bytes))[:room]
}

// pad fills the group up to a multiple of block with zeros.
func (enc *encoder) pad(block int) []byte {
	used := len(enc.buf)
	size := (used + block - 1) / block * block
	enc.buf = slices.Grow(enc.buf, size-used)[:size]
	clear(enc.buf[used:])
	return enc.buf
}

// release drops the references to the group's data.
func (enc *encoder) release() {
	clear(enc.records)
	enc.records, enc.places = enc.records[:0], enc.places[:0]
	if cap(enc.buf) > keepBufferBytes {
		enc.buf = nil
	}
}

func (enc *encoder) encode(o *op) {
	b := append(enc.buf, byte(o.kind))
	b = binary.AppendUvarint(b, o.region)
	r := record{op: *o}
	switch o.kind {
	case entriesAppended:
		r.first = o.entries[0].Index
		b = binary.AppendUvarint(b, uint64(len(o.entries)))
		b = binary.AppendUvarint(b, r.first)
		from := len(enc.places)
		for _, e := range o.entries {
			b = enc.entry(b, e)
		}
		r.places = enc.places[from:len(enc.places):len(enc.places)]
	case hardStateSet:
		b = binary.AppendUvarint(b, o.hard.term)
		b = binary.AppendUvarint(b, o.hard.vote)
		b = binary.AppendUvarint(b, o.hard.commit)
	case stateSet:
		b = append(b, o.key)
		b = binary.AppendUvarint(b, uint64(len(o.value)))
		b = append(b, o.value...)
	case stateDeleted:
		b = append(b, o.key)
	case compacted, begun:
		b = binary.AppendUvarint(b, o.index)
		b = binary.AppendUvarint(b, o.term)
	case purged:
		b = binary.AppendUvarint(b, o.index)
	case destroyed:
	}
	enc.buf = b
	enc.records = append(enc.records, r)
}

func (enc *encoder) entry(b []byte, e *eraftpb.Entry) []byte {
	b = binary.AppendUvarint(b, uint64(entryBodyBytes(e)))
	offset := len(b)
	b = append(b, byte(e.EntryType))
	b = binary.AppendUvarint(b, e.Term)
	b = binary.AppendUvarint(b, uint64(len(e.Context)))
	b = append(b, e.Context...)
	b = append(b, e.Data...)
	enc.places = append(enc.places, place{
		term:   e.Term,
		offset: uint32(offset),
		length: uint32(len(b) - offset),
		sum:    checksum(b[offset:]),
	})
	return b
}

func entryBodyBytes(e *eraftpb.Entry) int {
	return 1 + uvarintBytes(e.Term) + uvarintBytes(uint64(len(e.Context))) + len(e.Context) + len(e.Data)
}

// entryBytes returns the size of an entry in a record.
func entryBytes(e *eraftpb.Entry) int {
	body := entryBodyBytes(e)
	return uvarintBytes(uint64(body)) + body
}

func uvarintBytes(v uint64) int {
	n := 1
	for ; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}

// decodeEntry makes an entry of its body. The entry's data alias the body.
func decodeEntry(index uint64, body []byte) (*eraftpb.Entry, error) {
	d := decoder{buf: body}
	e := &eraftpb.Entry{Index: index, EntryType: eraftpb.EntryType(d.byte()), Term: d.uvarint()}
	e.Context = emptyToNil(d.bytes())
	if d.failed {
		return nil, errShort
	}
	e.Data = emptyToNil(d.buf[d.at:])
	return e, nil
}

func emptyToNil(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return b[:len(b):len(b)]
}

var errShort = errors.New("record ends early")

// decoder decodes the payload of a group. After a short read it returns zeros and failed stays set.
type decoder struct {
	buf    []byte
	at     int
	failed bool
	places []place // reused: a record's places are good until the next one
}

func (d *decoder) more() bool { return d.at < len(d.buf) }

// next returns the record at the decoder's position. Values alias the buffer.
func (d *decoder) next() (record, error) {
	r := record{op: op{kind: kind(d.byte()), region: d.uvarint()}}
	switch r.kind {
	case entriesAppended:
		d.entries(&r)
	case hardStateSet:
		r.hard = hardState{d.uvarint(), d.uvarint(), d.uvarint()}
	case stateSet:
		r.key, r.value = d.byte(), d.bytes()
	case stateDeleted:
		r.key = d.byte()
	case compacted, begun:
		r.index, r.term = d.uvarint(), d.uvarint()
	case purged:
		r.index = d.uvarint()
	case destroyed:
	default:
		return r, errors.Errorf("record kind %d is unknown", r.kind)
	}
	if d.failed {
		return r, errShort
	}
	if r.key > maxStateKey {
		return r, errors.Errorf("state key %d is beyond %d", r.key, maxStateKey)
	}
	return r, nil
}

func (d *decoder) entries(r *record) {
	n := d.uvarint()
	r.first = d.uvarint()
	d.places = d.places[:0]
	for ; n > 0 && !d.failed; n-- {
		body := d.bytes()
		head := decoder{buf: body, at: min(1, len(body))}
		term := head.uvarint()
		d.failed = d.failed || head.failed
		d.places = append(d.places, place{
			term:   term,
			offset: uint32(d.at - len(body)),
			length: uint32(len(body)),
			sum:    checksum(body),
		})
	}
	if len(d.places) == 0 {
		d.failed = true
	}
	r.places = d.places
}

func (d *decoder) byte() byte {
	if d.failed || d.at >= len(d.buf) {
		d.failed = true
		return 0
	}
	d.at++
	return d.buf[d.at-1]
}

func (d *decoder) uvarint() uint64 {
	if d.failed {
		return 0
	}
	v, n := binary.Uvarint(d.buf[d.at:])
	if n <= 0 {
		d.failed = true
		return 0
	}
	d.at += n
	return v
}

func (d *decoder) bytes() []byte {
	n := d.uvarint()
	if d.failed || n > uint64(len(d.buf)-d.at) {
		d.failed = true
		return nil
	}
	d.at += int(n)
	return d.buf[d.at-int(n) : d.at]
}
