package node

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/kv/internal/keptcatalog"
	"github.com/flotillakv/flotilla/kv/resolvelock"
	"github.com/flotillakv/flotilla/proto/kind"
)

// openCatalog reads the store's copy of the catalog of keyspaces and rights.
func (n *Node) openCatalog() error {
	return n.catalog.Open(keptcatalog.Options{
		Store: n.ident.store, Secured: caller.Secured(&n.config.Security), Sync: n.client.SyncCatalog, Logger: n.log,
		Read:  func() ([]byte, bool, error) { return n.dir.Read(catalogFile) },
		Write: func(text []byte) error { return n.dir.Write(catalogFile, text) },
		Mark:  n.level.Adopt,
	})
}

// guard keeps revoked certificates away from the ports, and checks the names that gateways forward.
func (n *Node) guard() caller.Guard {
	return caller.Guard{TLS: &n.config.Security, Index: n.catalog.Index}
}

// regionOf returns the descriptor of a replica, or nil.
func (n *Node) regionOf(id uint64) *metapb.Region {
	if p, found := n.store.Progress(id); found {
		return p.Region
	}
	return nil
}

// ensureTimeout is how long the first V2 write of an undecided cluster waits for the scheduler.
const ensureTimeout = 10 * time.Second

// newGate returns the gate that enforces the catalog.
func (n *Node) newGate(b backend.Backend, values gate.Values, delegate *resolvelock.Delegate) *gate.Gate {
	return gate.New(gate.Options{
		Catalog: servedCatalog{n}, TLS: &n.config.Security, Backend: b, Metrics: n.registry, WaitingBytes: int(n.memory.requests / 4),
		UseMargin: n.catalog.UseMargin, Values: values, Versions: delegate.History, Region: n.regionOf,
		Undecided: func() bool {
			k, _ := n.kind.Learn() // an error ends the store
			return k == kind.Undecided
		},
		EnsureDefault: func() error {
			ctx, cancel := context.WithTimeout(n.ctx, ensureTimeout)
			defer cancel()
			return n.client.EnsureDefaultKeyspace(ctx)
		},
	})
}
