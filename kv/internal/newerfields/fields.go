package newerfields

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// The fields that requests have gained since the generated code was made, and that change
// what is asked. The other new ones, up to kvproto of August 2026, trace requests (Context,
// BatchCommandsRequest), repeat what a store knows (CommitRequest) or allow an early answer
// (ResolveLockRequest), so they are ignored. A field leaves this list when the generated code
// has it.
const (
	fieldCASDelete        = 8  // RawCASRequest.delete
	fieldKeyspaceIdentity = 38 // Context.keyspace_identity, for API V3
)

// Deletes reports whether a compare-and-swap is to remove the key.
func Deletes(req *kvrpcpb.RawCASRequest) bool {
	set, _, _ := unknown.Find(req.XXX_unrecognized, fieldCASDelete)
	return set != 0
}

// SetDelete makes a compare-and-swap remove the key.
func SetDelete(req *kvrpcpb.RawCASRequest) {
	req.XXX_unrecognized = protowire.AppendVarint(protowire.AppendTag(req.XXX_unrecognized, fieldCASDelete, protowire.VarintType), 1)
}

// InKeyspace reports whether a request is for the keys of a keyspace only.
func InKeyspace(c *kvrpcpb.Context) bool {
	if c == nil || len(c.XXX_unrecognized) == 0 {
		return false
	}
	_, _, found := unknown.Find(c.XXX_unrecognized, fieldKeyspaceIdentity)
	return found
}
