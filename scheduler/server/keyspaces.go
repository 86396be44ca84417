package server

import (
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/internal/keyspaceapi"
)

// keyspaces is like leading, for the calls of keyspacepb.
func (s *Server) keyspaces(h *pdpb.RequestHeader) (keyspaceapi.Service, error) {
	t, err := s.leading(h)
	if err != nil {
		return keyspaceapi.Service{}, err
	}
	return keyspaceapi.Service{Keeper: t.catalog, Cluster: t.cluster}, nil
}
