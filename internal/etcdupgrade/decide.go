package etcdupgrade

import "github.com/flotillakv/flotilla/scheduler/admin"

// Format is the version of the rows of an upgraded keyspace.
const Format = 2

// OldGateways returns the addresses of the running gateways that have an endpoint for a keyspace,
// and are not known to read Format. A scheduler of 0.4.0 knows that of no gateway.
func OldGateways(list *admin.Gateways, keyspace string) (addresses []string) {
	for _, g := range list.Gateways {
		if _, serves := g.Etcd[keyspace]; serves && !g.Silent && g.EtcdFormat < Format {
			addresses = append(addresses, g.Address)
		}
	}
	return addresses
}

// IsAutomatic reports whether a command that creates or loads a keyspace also upgrades it. A cluster
// that an earlier release has created must remain able to return to that release.
func IsAutomatic(list *admin.Gateways, keyspace string) bool {
	return list.InitialEtcdFormat >= Format && len(OldGateways(list, keyspace)) == 0
}
