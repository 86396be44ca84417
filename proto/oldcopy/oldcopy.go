package oldcopy

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// Our field numbers, far above kvproto's.
const (
	positionField protowire.Number = iota + 50_005
	markField
	silentField
	completeField
	restoredField
)

// WithPosition returns the unknown fields of a pdpb.StoreStats or a metapb.Store with the
// position of the store's log in the place of an earlier one.
func WithPosition(fields []byte, position uint64) []byte {
	var others []byte
	for len(fields) > 0 {
		n, _, size := protowire.ConsumeField(fields)
		if size < 0 {
			break
		}
		if n != positionField {
			others = append(others, fields[:size]...)
		}
		fields = fields[size:]
	}
	return appendNumber(others, positionField, position)
}

// Position returns the position in the unknown fields of a message, 0 if there is none.
func Position(fields []byte) uint64 {
	position, _, _ := unknown.Find(fields, positionField)
	return position
}

// Mark returns the unknown fields of a pdpb.PeerReport about a replica of an older copy.
func Mark() []byte { return appendNumber(nil, markField, 1) }

// IsMarked reports whether a pdpb.PeerReport has the Mark.
func IsMarked(fields []byte) bool {
	mark, _, _ := unknown.Find(fields, markField)
	return mark != 0
}

// MarkSilent returns the unknown fields of a pdpb.PeerReport about a replica that is quarantined for
// another reason, and so does not vote. The report's state cannot tell: a replica that installs a
// snapshot or has damaged rows is unavailable too, but votes.
func MarkSilent() []byte { return appendNumber(nil, silentField, 1) }

// IsSilent reports whether a pdpb.PeerReport has the fields of MarkSilent.
func IsSilent(fields []byte) bool {
	mark, _, _ := unknown.Find(fields, silentField)
	return mark != 0
}

// MarkReport returns the unknown fields of a pdpb.StoreReport that lists every replica with a log.
// restored says that the store's disk was once restored from an older copy.
func MarkReport(restored bool) []byte {
	fields := appendNumber(nil, completeField, 1)
	if restored {
		fields = appendNumber(fields, restoredField, 1)
	}
	return fields
}

// ReportMarks reads the fields of MarkReport. The reports of earlier releases are not complete: they
// omit a replica that installs its first snapshot, or whose log was just replaced.
func ReportMarks(fields []byte) (complete, restored bool) {
	c, _, _ := unknown.Find(fields, completeField)
	r, _, _ := unknown.Find(fields, restoredField)
	return c != 0, r != 0
}

func appendNumber(fields []byte, field protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(fields, field, protowire.VarintType), value)
}
