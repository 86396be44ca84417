package server

import (
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// Methods returns the sorted gRPC methods of the client port, for a check of their rights.
func (s *Server) Methods() []string {
	all := slices.AppendSeq(guard.Methods(s.grpc.GetServiceInfo()), maps.Keys(offered())) // newer ones are not registered
	slices.Sort(all)
	return slices.Compact(all)
}

// certificateUse describes a scheduler: it is dialled, and dials the other members.
func (c *Config) certificateUse() security.Use {
	use := security.Use{Dials: !c.single()}
	for _, url := range [][2]string{{c.AdvertiseClientURLs, c.ClientURLs}, {c.AdvertisePeerURLs, c.PeerURLs}} {
		text := url[0]
		if text == "" {
			text = url[1]
		}
		if !network.IsWildcard(member.HostOf(text)) {
			use.Hosts = append(use.Hosts, hosts.NameOf(text))
		}
	}
	return use
}
