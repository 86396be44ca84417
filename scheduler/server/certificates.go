package server

import (
	"bytes"
	"maps"
	"net"
	"os"
	"slices"

	"github.com/flotillakv/flotilla/complaint"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/security"
)

// checkPeerFiles rejects files that package security reads but etcd, which connects the members, cannot.
func (c *Config) checkPeerFiles(bad *complaint.List) {
	if c.single() || !c.Security.Enabled() {
		return
	}
	for _, f := range [][2]string{{"ca-path", c.Security.CAPath}, {"cert-path", c.Security.CertPath}, {"key-path", c.Security.KeyPath}} {
		text, err := os.ReadFile(f[1])
		bad.When(err == nil && bytes.HasPrefix(text, []byte("\xef\xbb\xbf-----BEGIN")), "security."+f[0],
			"%s begins with a byte order mark, which etcd does not read: with peer-urls save the file without it", f[1])
	}
}

// Methods returns the sorted gRPC methods of the client port, for a check of their rights.
func (s *Server) Methods() []string {
	all := slices.AppendSeq(security.Methods(s.grpc.GetServiceInfo()), maps.Keys(offered())) // newer ones are not registered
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
		if host, _, err := net.SplitHostPort(hostOf(text)); err == nil && !network.IsWildcard(hostOf(text)) {
			use.Hosts = append(use.Hosts, host)
		}
	}
	return use
}
