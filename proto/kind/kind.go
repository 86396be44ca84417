package kind

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// Kind is the kind of data in a cluster. Messages, the scheduler's storage and the directories
// of stores contain this text. The empty Kind means that the sender's release has no kinds.
type Kind string

// The kinds. A cluster leaves Undecided once, and changes no more.
const (
	Undecided     Kind = "undecided"
	Raw           Kind = "raw"
	Transactional Kind = "transactional"
)

// Valid reports whether k is one of the kinds.
func (k Kind) Valid() bool { return k == Undecided || k == Raw || k == Transactional }

// Level is the feature level of this release of the store. The scheduler allows no data that a
// registered store does not understand.
//
//	0  releases that do not send a level: raw keys
//	1  transactions
const Level = 1

// Our field numbers, the same in every message, far above kvproto's.
const (
	kindField protowire.Number = iota + 50_002
	levelField
	timestampField
)

// Append adds a kind to the unknown fields of a message.
func Append(fields []byte, k Kind) []byte {
	return protowire.AppendString(protowire.AppendTag(fields, kindField, protowire.BytesType), string(k))
}

// Of returns the kind in the unknown fields of a message, empty if there is none.
func Of(fields []byte) Kind {
	_, text, _ := unknown.Find(fields, kindField)
	return Kind(text)
}

// AppendLevel adds the level of this release to the unknown fields of a metapb.Store.
func AppendLevel(fields []byte) []byte {
	return protowire.AppendVarint(protowire.AppendTag(fields, levelField, protowire.VarintType), Level)
}

// LevelOf returns the level in the unknown fields of a metapb.Store.
func LevelOf(fields []byte) uint64 {
	level, _, _ := unknown.Find(fields, levelField)
	return level
}

// AppendTimestamp adds a bound to the unknown fields of a metapb.Store: the store has seen no
// larger timestamp.
func AppendTimestamp(fields []byte, bound uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(fields, timestampField, protowire.VarintType), bound)
}

// TimestampOf returns the bound in the unknown fields of a metapb.Store, 0 if there is none.
func TimestampOf(fields []byte) uint64 {
	bound, _, _ := unknown.Find(fields, timestampField)
	return bound
}
