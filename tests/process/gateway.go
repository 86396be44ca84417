package process

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Gateway is a process of `flotilla gateway`.
type Gateway struct {
	*Role
	Etcd string // address of etcd's API, see StartEtcdGateway

	// The gateway's own links, if the cluster has a Network.
	ToStores    []*Link
	ToScheduler *Link
}

// StartGateway adds a gateway to a cluster without TLS, and waits until it is ready. It ends with
// the cluster. Its port follows those of the stores, so no other cluster takes it during a restart.
func (c *Cluster) StartGateway(ctx context.Context, flags ...string) (_ *Gateway, err error) {
	address, scheduler := Loopback(StorePort+c.offset+len(c.Stores)+len(c.Gateways)), strings.Join(c.Endpoints(), ",")
	g := &Gateway{Role: &Role{Address: address, Status: address}}
	if n := c.Network; n != nil {
		var stores []string
		for _, s := range c.Stores {
			stores = append(stores, s.Address)
		}
		from := len(n.views)
		if err := n.add(c.Scheduler.Address, stores, from); err != nil {
			return nil, err
		}
		scheduler, g.ToStores, g.ToScheduler = n.views[from].address(), n.between[from], n.scheduler[from]
	}
	command := c.Scheduler.Command
	command.Name = fmt.Sprint("gateway-", len(c.Gateways)+1)
	command.Args = slices.Concat([]string{"gateway", "--addr", address, "--scheduler", scheduler}, flags)
	if err := c.callers.start(g.Role, command); err != nil {
		return nil, err
	}
	c.Gateways = append(c.Gateways, g)
	return g, g.WaitReady(ctx)
}

func (c *Cluster) gatewayRoles() (all []*Role) {
	for _, g := range c.Gateways {
		all = append(all, g.Role)
	}
	return all
}
