package host

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// newRaft creates a peer's node, and keeps it for raftStatus.
func (h *host) newRaft(c raft.Config, s raft.Storage) (peer.Raft, error) {
	n, err := h.solution.NewRaft(c, s)
	if err != nil {
		return nil, err
	}
	replicas := h.engine.View().Replicas()
	maps.DeleteFunc(h.nodes, func(id uint64, _ peer.Raft) bool {
		return !slices.ContainsFunc(replicas, func(r machine.Replica) bool { return r.PeerID == id && !r.Tombstone })
	})
	h.nodes[c.ID] = n
	return n, nil
}

// raftStatus returns the status of a peer's node, or the zero Status. It runs on the loop.
func (h *host) raftStatus(id uint64) (s raft.Status) {
	if n := h.nodes[id]; n != nil {
		s = n.Status()
	}
	return s
}

// status returns the page /status, which has a part of the fields of Flotilla's.
func (h *host) status() any {
	return onLoop(h.loop, func() any {
		var regions []map[string]any
		for _, r := range initialized(h.engine.View()) {
			s := h.raftStatus(r.PeerID)
			regions = append(regions, map[string]any{
				"id": r.RegionID, "peer": r.PeerID, "replicas": len(r.Region.Peers), "leads": s.Role == raft.Leader, "leader": s.Leader,
				"term": s.Term, "committed": s.Committed, "applied": r.Applied.Index, "first": h.logs.Read(r.PeerID).Base.Index + 1,
			})
		}
		return map[string]any{"store_id": h.id.Store, "unanswered": h.unanswered, "regions": regions}
	})
}

func initialized(v machine.View) []machine.Replica {
	return slices.DeleteFunc(v.Replicas(), func(r machine.Replica) bool { return r.Region == nil })
}

// rejectInspection rejects the call of `flotilla region raft`, whose messages are internal to
// Flotilla. The server would otherwise answer that the store has no replica.
func rejectInspection(ctx context.Context, req any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if strings.HasSuffix(call.FullMethod, "/Replica") {
		return nil, errors.New(release + " shows its replicas only at /status")
	}
	return next(ctx, req)
}
