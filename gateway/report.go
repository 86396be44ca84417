package gateway

import (
	"cmp"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/quantity"
)

// comparedKeys should be the same on all gateways, because clients would otherwise notice which
// one they have reached.
var comparedKeys = []string{
	"gateway.request-timeout", "etcd.watch-progress-notify-interval", clusterconfig.EndpointsKey,
	clusterconfig.EtcdTxnOps.Name, clusterconfig.EtcdRequestBytes.Name,
}

// report returns the part of the configuration that the scheduler compares.
func (c *Config) report() []byte {
	return clusterconfig.Encode(clusterconfig.Select(*c, comparedKeys...))
}

// report returns what the scheduler is told of the configuration. A gateway that a program has started
// without one names its limits of etcd's API, or it would count as a release that lacks them.
func (s *Server) report() []byte {
	if s.config != nil {
		return s.config
	}

	limits, ops, bytes := s.clusterPorts.o.ClusterPorts.Limits, clusterconfig.EtcdTxnOps, clusterconfig.EtcdRequestBytes
	return clusterconfig.Encode(map[string]any{
		ops.Name:   cmp.Or(limits.MaxTxnOps, ops.ByDefault()),
		bytes.Name: cmp.Or(quantity.Size(limits.MaxRequestBytes), bytes.ByDefault()),
	})
}
