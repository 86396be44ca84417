package serve

import (
	"context"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/gateway"
)

const (
	// gatewayMemory is the gateway's part of the memory of demo and dev.
	gatewayMemory = 512 << 20
	// gatewayDrain leaves most of a shutdown's time to the stores.
	gatewayDrain = 2 * time.Second
)

// localCluster is the cluster of demo or dev with its gateway.
type localCluster struct {
	*embedded.Cluster
	gateway *gateway.Server
}

// addGateway starts a gateway on its usual ports, or else on any. The cluster must be running, so
// that it already holds its own ports.
func addGateway(ctx context.Context, cluster *embedded.Cluster, o embedded.Options, etcd bool) (localCluster, error) {
	var etcdPort int
	if etcd {
		var err error
		if etcdPort, err = ensureEtcdKeyspace(ctx, cluster); err != nil {
			return localCluster{}, err
		}
	}

	config := gateway.DefaultConfig()
	config.PD.Endpoints, config.Gateway.MemoryLimit = cluster.Endpoints(), gatewayMemory
	config.Etcd.PortOffset = o.PortOffset
	start := func(port, etcdPort int) (*gateway.Server, error) {
		options := config.Options()
		options.Addr, options.Logger = fmt.Sprintf("127.0.0.1:%d", port), o.Logger
		if etcd {
			options.Etcd = []gateway.EtcdEndpoint{{Keyspace: etcdKeyspace, Addr: fmt.Sprintf("127.0.0.1:%d", etcdPort)}}
		}
		return gateway.Start(ctx, options)
	}

	s, err := start(gateway.DefaultPort+o.PortOffset, etcdPort+o.PortOffset)
	if err != nil {
		s, err = start(0, 0)
	}
	return localCluster{cluster, s}, err
}

// Close stops the gateway first, because its requests need the cluster.
func (l localCluster) Close(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, gatewayDrain)
	defer cancel()
	l.gateway.Shutdown(limited)
	return l.Cluster.Close(ctx)
}
