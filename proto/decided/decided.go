package decided

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// Mark states that a secondary key is committed at the request's commit timestamp.
func Mark(r *kvrpcpb.ResolveLockRequest) {
	extpb.ResolveLockRequest(r).AddDecided(true)
}

// Marked reports whether a request has the mark.
func Marked(r *kvrpcpb.ResolveLockRequest) bool {
	return extpb.ResolveLockRequest(r).Decided()
}
