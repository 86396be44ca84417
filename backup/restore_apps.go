package backup

import (
	"slices"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// addLaterPorts adds the ports of etcd's API that were handed out after the restored time. Their
// clients may still dial them, so no other keyspace may get them.
func (r *restoration) addLaterPorts(later *keyspace.Catalog) {
	ports := r.backup.Catalog.EtcdPorts()
	ports.Merge(later.EtcdPorts())
	r.backup.Catalog.SetEtcdPorts(ports)
}

// restoredPorts returns the ports that a cluster has after the restore of a whole backup. The
// cluster's own ports stay, because applications may be using them.
func restoredPorts(backup, cluster *keyspace.Catalog, notef func(string, ...any)) keyspace.EtcdPorts {
	saved := backup.EtcdPorts()
	for number, p := range saved {
		if p.State == keyspace.PortConfigured { // the files that named it may be lost
			p.State = keyspace.PortOpen
			saved[number] = p
		}
	}
	ports := cluster.EtcdPorts()
	ports.Merge(saved)

	for _, k := range backup.Keyspaces {
		if !k.Etcd() {
			continue
		}

		before, now := saved.Of(k.Name), ports.Of(k.Name)
		if before.State == keyspace.PortOpen && now.State == keyspace.PortClosed {
			now.State = keyspace.PortOpen
			ports.Set(now)
		}

		switch {
		case before.Number == 0 && now.Number == 0 && len(k.Grants) > 0:
			notef("the backup has no port for keyspace %q; flotilla app folders chooses one, "+
				"unless you first run flotilla app add NAME --keyspace %[1]s --etcd-port PORT", k.Name)
		case before.State != keyspace.PortOpen || now.Number == before.Number:
		case now.Number == 0:
			notef("keyspace %q had port %d, which this cluster has used for another; flotilla app folders chooses a new one",
				k.Name, before.Number)
		default:
			notef("keyspace %q had port %d, and keeps port %d in this cluster", k.Name, before.Number, now.Number)
		}
	}
	return ports
}

// noteUsers names the users that the restore has revoked, and says how the others get their folders.
// before is the cluster's earlier catalog.
func (r *restoration) noteUsers(before *keyspace.Catalog) {
	var revoked []string
	for _, user := range newRevocations(&r.backup.Catalog, before) {
		if !user.Precaution {
			revoked = append(revoked, strconv.Quote(user.User))
		}
	}
	if len(revoked) > 0 {
		r.notef("the earlier certificates of these users are revoked, as in the backup's cluster: %s", strings.Join(revoked, ", "))
	}

	hasApps := slices.ContainsFunc(r.backup.Catalog.Keyspaces, func(k keyspace.Keyspace) bool { return len(k.Grants) > 0 })
	if hasApps && r.backup.ClusterID != r.cluster.Scheduler.ClusterID() && before.Access.Enabled {
		r.notef("if this cluster has a new authority, flotilla app folders writes new folders for the restored applications")
	}
}
