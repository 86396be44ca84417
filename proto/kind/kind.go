package kind

import "github.com/flotillakv/flotilla/internal/pb/extpb"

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

// Append adds a kind to the unknown fields of a message.
func Append(fields []byte, k Kind) []byte {
	f := extpb.StoreFields(fields)
	f.AddKind(string(k))
	return f
}

// Of returns the kind in the unknown fields of a message, empty if there is none.
func Of(fields []byte) Kind {
	return Kind((*extpb.StoreFields)(&fields).Kind())
}

// AppendTimestamp adds a bound to the unknown fields of a metapb.Store: the store has seen no
// larger timestamp. It also adds the result of EnableFeeds to a metapb.Cluster.
func AppendTimestamp(fields []byte, bound uint64) []byte {
	f := extpb.StoreFields(fields)
	f.AddTimestamp(bound)
	return f
}

// TimestampOf returns the bound in the unknown fields of a metapb.Store, 0 if there is none.
func TimestampOf(fields []byte) uint64 {
	return (*extpb.StoreFields)(&fields).Timestamp()
}
