package gateway

import "github.com/flotillakv/flotilla/internal/clusterconfig"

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
