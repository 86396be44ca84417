package server

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// unlessFollower returns the reason for rejecting a command, or NotLeader if the command may be a
// probe that has reached a follower. When a store is unreachable, client-java sends a raw get to the
// other replicas, also for transactional keys. It takes the first that responds without a region
// error for the leader.
func (c *command[Q, A]) unlessFollower(ctx context.Context, s *Server, opened call, reason error) error {
	if !c.probesLeader || !isOtherKind(reason) {
		return reason
	}

	ctx, cancel := opened.limit(ctx)
	defer cancel()
	view, err := s.o.Backend.Snapshot(ctx, opened.ref, backend.Read{})
	if err == nil {
		view.Close()
	}
	if errors.As(err, new(*region.NotLeader)) {
		return err
	}
	return reason
}

// isOtherKind reports whether an error rejects a raw command for transactional keys, or the reverse.
// With API V2, such a command is in the wrong half of a keyspace.
func isOtherKind(err error) bool {
	if refusal, is := errors.AsType[*keyspace.Refusal](err); is {
		return refusal.Reason == keyspace.WrongKind || refusal.Reason == keyspace.WrongKeyspace
	}
	return errors.As(err, new(*request.WrongKind))
}
