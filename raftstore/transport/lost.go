package transport

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Stores that were declared lost may return together, and elect leaders of their own. Their terms and
// entries would contradict the recovered regions, so a receiver rejects their streams.

// errDeclaredLost is recognized by the sender, so its code and text must stay.
var errDeclaredLost = status.Error(codes.PermissionDenied, "raft stream: the sender was declared lost in a recovery")

func (r *Receiver) checkLost(store uint64) error {
	if r.o.Lost != nil && r.o.Lost(store) {
		r.metrics.refused.Inc()
		return errDeclaredLost
	}
	return nil
}
