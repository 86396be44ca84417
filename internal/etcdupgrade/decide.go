package etcdupgrade

import (
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Format is the newest version of a keyspace's rows.
const Format = etcdrow.NewestVersion

// OldGateways returns the addresses of the running gateways that have an endpoint for a keyspace,
// and are not known to read Format. A scheduler of 0.4.0 knows that of no gateway.
func OldGateways(list *admin.Gateways, keyspace string) (addresses []string) {
	for _, g := range list.Gateways {
		if serves(g, keyspace) && g.EtcdFormat < Format {
			addresses = append(addresses, g.Address)
		}
	}
	return addresses
}

// automaticFormat returns the format that a command gives a keyspace which it creates or loads. A
// cluster that an earlier release has created must remain able to return to that release.
func automaticFormat(list *admin.Gateways, keyspace string) byte {
	format := min(list.InitialEtcdFormat, Format)
	for _, g := range list.Gateways {
		if serves(g, keyspace) {
			format = min(format, g.EtcdFormat)
		}
	}
	return byte(max(format, etcdrow.FirstVersion))
}

func serves(g admin.Gateway, keyspace string) bool {
	_, hasEndpoint := g.Etcd[keyspace]
	return hasEndpoint && !g.Silent
}
