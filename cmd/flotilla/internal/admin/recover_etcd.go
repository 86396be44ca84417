package admin

import (
	"context"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// noteEtcdKeyspaces warns that a recovery can move keyspaces of etcd's API back in time.
func noteEtcdKeyspaces(ctx context.Context, con *command.Console, api *admin.Client) {
	list, _, err := keyspaceadmin.New(api).List(ctx)
	if err != nil { // as with an older scheduler; that must not prevent a recovery
		return
	}

	var names []string
	for _, k := range list.Keyspaces {
		if k.Etcd() {
			names = append(names, k.Name)
		}
	}
	if len(names) > 0 {
		con.Notef("lost writes can make these keyspaces of etcd's API repeat revisions: %s; gateways stop serving "+
			"those with a recovered region until you restore them, or run flotilla keyspace restart-history",
			strings.Join(names, ", "))
	}
}
