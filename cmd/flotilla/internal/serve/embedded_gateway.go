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

// addGateway starts a gateway on its usual port, or else on any. The cluster must be running, so that
// it already holds its own ports.
func addGateway(ctx context.Context, cluster *embedded.Cluster, o embedded.Options) (localCluster, error) {
	config := gateway.DefaultConfig()
	config.PD.Endpoints, config.Gateway.MemoryLimit = cluster.Endpoints(), gatewayMemory
	options := config.Options()
	options.Addr, options.Logger = fmt.Sprintf("127.0.0.1:%d", gateway.DefaultPort+o.PortOffset), o.Logger
	s, err := gateway.Start(ctx, options)
	if err != nil {
		options.Addr = "127.0.0.1:0"
		s, err = gateway.Start(ctx, options)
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
