package server

import (
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/access"
)

// knownCatalog returns nil while this member does not know the catalog.
func (s *Server) knownCatalog() *keyspace.Index {
	x, _ := s.catalogIndex() // the error says no more
	return x
}

func (s *Server) newAccessPort() *access.Port {
	return &access.Port{
		Guard:   caller.Guard{TLS: &s.config.Security, Index: s.knownCatalog},
		Cluster: ofTerm(s, func(t *term) *cluster.Cluster { return t.cluster }), Keeper: s.keeper, Env: s.clusterEnv(),

		FirstSerial: access.SerialOf(&s.config.Security),
		Replacement: s.config.RecoverClusterID != 0,
	}
}

func (s *Server) newAccessService() *access.Service {
	return &access.Service{Port: s.access, Members: s.membersForHTTP, HTTP: s.peers.web, Keeper: s.keeper}
}
