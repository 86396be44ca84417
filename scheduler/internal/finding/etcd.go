package finding

import (
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// EtcdKeyspace describes an etcd keyspace that gateways should serve.
type EtcdKeyspace struct {
	Name     string
	Port     int      // on which all gateways should listen, or 0
	Addrs    []string // at which running gateways serve it
	Unopened []admin.UnopenedPort
	Stopped  bool // until it is restored or rebuilt
	Undoing  bool // it is stopped only until an undo has finished
}

// etcdKeyspaces observes the ports that gateways lack, and the keyspaces that none of them serves.
func (o *observer) etcdKeyspaces() {
	for _, k := range o.EtcdKeyspaces {
		for _, u := range k.Unopened {
			o.unopenedPort(k, u)
		}

		switch subject := (admin.Subject{Kind: admin.SubjectKeyspace, ID: k.Name}); {
		case !o.serves(): // a port that is not open matters already, because a promotion needs it
		case k.Undoing:
			found := o.add(etcdUnserved, subject, "flotilla undo --keyspace "+k.Name+" --at TIME",
				"gateways do not serve keyspace %s, because an undo has not finished; "+
					"if it was interrupted, run the same command again, or run it with --abandon", k.Name)
			found.after = -1 // the gateway has waited already
		case k.Stopped:
			found := o.add(etcdUnserved, subject, "flotilla keyspace restart-history "+k.Name,
				"gateways have stopped serving keyspace %s, which is damaged or may have lost writes; "+
					"unless a restore or an undo is unfinished, restore or rebuild it", k.Name)
			found.after = -1 // at once, because the gateway has confirmed the cause
		case len(k.Addrs) > 0:
		case k.Port != 0:
			o.add(etcdUnserved, subject, "flotilla app list",
				"no gateway serves keyspace %s to etcd's clients; start a gateway that can open port %d", k.Name, k.Port)
		default:
			o.add(etcdUnserved, subject, "flotilla app add NAME --keyspace "+k.Name,
				"no gateway serves keyspace %s to etcd's clients; start its gateways, add an application, or disable it", k.Name)
		}
	}
}

// noteStoppedKeyspaces makes the cluster unhealthy while gateways reject all requests of a keyspace.
func noteStoppedKeyspaces(summary *health.Sentence, keyspaces []EtcdKeyspace) {
	for _, k := range keyspaces {
		if k.Stopped {
			summary.AddFault("keyspace " + k.Name + " is out of service")
		}
	}
}

func (o *observer) unopenedPort(k EtcdKeyspace, u admin.UnopenedPort) {
	why, after := u.Error, reportsSettle
	if why == "" {
		why, after = "upgrade the gateway, or read its log", twoHeartbeats
	}

	found := o.add(etcdPortUnopened, admin.Subject{Kind: admin.SubjectGateway, ID: u.Gateway}, "flotilla app list",
		"gateway %s has not opened port %d for keyspace %s: %s", u.Gateway, k.Port, k.Name, why)
	found.detail, found.after = k.Name, after
}
