package decided

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// field is our number in the message, far above kvproto's.
const field protowire.Number = 50_060

// Mark states that a secondary key is committed at the request's commit timestamp.
func Mark(r *kvrpcpb.ResolveLockRequest) {
	r.XXX_unrecognized = protowire.AppendVarint(protowire.AppendTag(r.XXX_unrecognized, field, protowire.VarintType), 1)
}

// Marked reports whether a request has the mark.
func Marked(r *kvrpcpb.ResolveLockRequest) bool {
	mark, _, _ := unknown.Find(r.XXX_unrecognized, field)
	return mark != 0
}
