package cli

import (
	"net"
	"os"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// Options distinguish one build of the command from another.
type Options struct {
	// Version is what the command reports; "" means the tag that Go recorded, or else the number
	// of Flotilla's release with the commit.
	Version string
	// NewRaft creates the Raft of each replica of store, dev and demo; nil means raft.New.
	NewRaft peer.NewRaft
}

// Main executes the command line of the process and exits.
func Main(o Options) {
	// Package network ignores proxies. The scheduler's etcd has no such setting, and would reach the
	// other members through the proxy.
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"} {
		_ = os.Unsetenv(name) // cannot fail for these names
	}

	// etcd has no setting for its resolver either.
	net.DefaultResolver = network.Resolver()

	os.Exit(o.run(os.Args[1:], os.Stdout, os.Stderr))
}
