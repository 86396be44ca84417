package node

import (
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// Methods returns the sorted gRPC methods of the store, for a check of their rights.
func (n *Node) Methods() []string { return guard.Methods(n.grpc.GetServiceInfo()) }

// certificateUse describes a store: it dials the scheduler and other stores, and is dialled.
func (c *Config) certificateUse() security.Use {
	addr := c.Server.AdvertiseAddr
	if addr == "" {
		addr = c.Server.Addr
	}
	return security.Use{Dials: true, Hosts: []string{hosts.NameOf(addr)}}
}
