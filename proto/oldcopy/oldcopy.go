package oldcopy

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// Our field numbers, far above kvproto's.
const (
	positionField protowire.Number = iota + 50_005
	markField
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

func appendNumber(fields []byte, field protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(fields, field, protowire.VarintType), value)
}
