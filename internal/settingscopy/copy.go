package settingscopy

import (
	"hash/crc32"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// MaxBytes limits a body. It is below etcd's limit for one write.
const MaxBytes = 1280 << 10

// Copy is one revision of the settings. The zero value means that there is none.
type Copy struct {
	Revision uint64
	Body     []byte
}

// Stamp identifies a Copy. The checksum distinguishes two schedulers that chose the same revision.
type Stamp struct {
	Revision uint64
	Sum      uint32
}

// Stamp returns the stamp of c.
func (c Copy) Stamp() Stamp { return Stamp{c.Revision, crc32.ChecksumIEEE(c.Body)} }

// Our field numbers, the same in every message, far above kvproto's.
const (
	revisionField protowire.Number = iota + 50_090
	sumField
	bodyField
	wantedField
)

// Append adds a copy to the unknown fields of a message.
func Append(fields []byte, c Copy) []byte {
	fields = appendNumber(fields, revisionField, c.Revision)
	return protowire.AppendBytes(protowire.AppendTag(fields, bodyField, protowire.BytesType), c.Body)
}

// Of returns the copy in the unknown fields of a message. It shares no memory with them.
func Of(fields []byte) Copy {
	revision, _, _ := unknown.Find(fields, revisionField)
	_, body, _ := unknown.Find(fields, bodyField)
	if revision == 0 || len(body) == 0 || len(body) > MaxBytes {
		return Copy{}
	}
	return Copy{revision, slices.Clone(body)}
}

// Without returns the unknown fields of a message without a copy.
func Without(fields []byte) (rest []byte) {
	for len(fields) > 0 {
		n, _, size := protowire.ConsumeField(fields)
		if size < 0 {
			break
		}
		if n != revisionField && n != bodyField {
			rest = append(rest, fields[:size]...)
		}
		fields = fields[size:]
	}
	return rest
}

// AppendStamp adds a stamp to the unknown fields of a pdpb.StoreStats.
func AppendStamp(fields []byte, s Stamp) []byte {
	return appendNumber(appendNumber(fields, revisionField, s.Revision), sumField, uint64(s.Sum))
}

// StampOf returns the stamp that AppendStamp added, and whether the store keeps copies.
func StampOf(fields []byte) (s Stamp, keeps bool) {
	s.Revision, _, _ = unknown.Find(fields, revisionField)
	sum, _, keeps := unknown.Find(fields, sumField)
	s.Sum = uint32(sum)
	return s, keeps
}

// AppendWanted adds to the unknown fields of a metapb.Cluster that the scheduler wants copies.
func AppendWanted(fields []byte) []byte { return appendNumber(fields, wantedField, 1) }

// Wanted reports whether AppendWanted has marked the fields.
func Wanted(fields []byte) bool {
	_, _, found := unknown.Find(fields, wantedField)
	return found
}

func appendNumber(fields []byte, field protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(fields, field, protowire.VarintType), n)
}
