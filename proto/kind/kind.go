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

// Our field numbers, the same in every message, far above kvproto's.
const (
	kindField protowire.Number = iota + 50_002
	levelField
	timestampField

	inForceField protowire.Number = 50_010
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

// AppendTimestamp adds a bound to the unknown fields of a metapb.Store: the store has seen no
// larger timestamp. It also adds the result of EnableFeeds to a metapb.Cluster.
func AppendTimestamp(fields []byte, bound uint64) []byte {
	return appendNumber(fields, timestampField, bound)
}

// TimestampOf returns the bound in the unknown fields of a metapb.Store, 0 if there is none.
func TimestampOf(fields []byte) uint64 {
	bound, _, _ := unknown.Find(fields, timestampField)
	return bound
}
