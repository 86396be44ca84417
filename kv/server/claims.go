package server

import (
	"context"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/internal/claims"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// checkClaims admits a request unless a restore has claimed its keys. The caller must call Done.
func (s *Server) checkClaims(ctx context.Context, ref region.Ref, m claims.Message) (claims.Ticket, error) {
	// A store that has just restarted has a suspended claim, and clients still take it for the leader.
	// Their writes must not end the claim, because they will not be served here.
	if s.claims.Concerns(m) && extpb.Context(m.GetContext()).Claim() == 0 {
		view, err := s.o.Backend.Snapshot(ctx, ref, backend.Read{})
		if err != nil {
			return claims.Ticket{}, err
		}
		view.Close()
	}

	return s.claims.Admit(m, func(keys keyspace.Range) error {
		return s.o.Gate.CheckWrite(s.o.Gate.Caller(ctx), keys)
	})
}
