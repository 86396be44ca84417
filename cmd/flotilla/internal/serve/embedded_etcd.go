package serve

import (
	"cmp"
	"context"
	"errors"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyspaces"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// etcdKeyspace is the keyspace of demo --etcd and dev --etcd.
const etcdKeyspace = "etcd"

// ensureEtcdKeyspace returns the port for the keyspace. An application may have the usual one.
func ensureEtcdKeyspace(ctx context.Context, cluster *embedded.Cluster) (port int, err error) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()

	local := command.Cluster{Scheduler: cluster.Endpoint(), Timeout: readyTimeout}
	err = local.WithAPIAt(cluster.Endpoint(), func(api *admin.Client) error {
		if err := createEtcdKeyspace(ctx, keyspaceadmin.New(api)); err != nil {
			return err
		}
		k, _, err := keyspaceadmin.New(api).Show(ctx, keyspace.DefaultName)
		if err != nil {
			return err
		}

		ports, err := keyspace.ParseEtcdPorts(k.Config)
		port = cmp.Or(ports.Of(etcdKeyspace).Number, ports.Next())
		return err
	})
	if err != nil {
		return 0, err
	}

	// An old data directory would repeat the advice to upgrade at every start.
	err = keyspaces.InitializeEtcd(ctx, &local, etcdKeyspace)
	if errors.Is(err, command.ErrNotServing) { // a standby or a demoted cluster must start all the same
		return port, nil
	}
	return port, err
}

// createEtcdKeyspace does nothing if an earlier run has created the keyspace.
func createEtcdKeyspace(ctx context.Context, api *keyspaceadmin.Client) error {
	list, _, err := api.List(ctx)
	if err != nil {
		return err
	}
	if kind.Kind(list.Kind) == kind.Raw {
		return command.Advise(command.NotMet("--etcd needs a transactional cluster, and this one is raw"),
			"another --data-dir")
	}

	for _, k := range list.Keyspaces {
		if k.Name == etcdKeyspace && k.State != keyspaceadmin.Creating {
			return nil
		}
	}

	_, _, err = api.Create(ctx, keyspaces.EtcdRequest(etcdKeyspace, keyspaceadmin.Quota{}))
	return err
}
