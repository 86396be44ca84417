package node

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/internal/datakind"
	"github.com/flotillakv/flotilla/kv/internal/level"
	"github.com/flotillakv/flotilla/proto/kind"
)

// openGuards creates the two parts that decide which data the store may write: that of its
// cluster's kind, and that of the feature level in force. Both keep their state in the identity.
func (n *Node) openGuards() {
	n.kind = datakind.New(n.ctx, datakind.Options{
		Known:   n.ident.kind,
		Persist: func(k kind.Kind) error { return n.amend(func(i *ident) { i.kind = k }) },
		Decide:  n.scheduler.DecideKind,
		Engine:  n.engine,
	})
	n.level = level.New(level.Options{
		Marked: n.ident.level,
		Mark:   func(level uint64) error { return n.amend(func(i *ident) { i.level = level }) },
		Kind:   n.kind.Known,
		Told:   n.kind.Told,
		Raise:  n.scheduler.RaiseLevel,
		Logger: n.log,
	})
}

// startAtFloor starts the tasks that need feature.Floor, once that level is in force.
func (n *Node) startAtFloor() {
	if n.level.Reach(n.ctx, feature.Floor) != nil {
		return // the store is closing, or has failed
	}
	n.tasks.Go(func() { n.catalog.Run(n.ctx) })
	n.tasks.Go(n.collect)
	n.tasks.Go(func() { n.expirer.Run(n.ctx) })
}

// servedCatalog implements gate.Catalog. It has no catalog below feature.Floor, so the gate admits
// no client, and no request has to ask for a feature up to that level.
type servedCatalog struct{ node *Node }

func (c servedCatalog) Index() *keyspace.Index {
	if !c.node.level.AtFloor() {
		return nil
	}
	return c.node.catalog.Index()
}

func (c servedCatalog) Await(ctx context.Context, old *keyspace.Index) {
	c.node.level.AwaitFloor(ctx)
	c.node.catalog.Await(ctx, old)
}

// amend persists a change of the identity. A failure ends the store.
func (n *Node) amend(change func(*ident)) error {
	err := n.dir.amend(change)
	if err != nil {
		n.fail(err)
	}
	return err
}

// feedsSince returns the time from which transactional watches can rely on reset times.
func (n *Node) feedsSince(ctx context.Context) (uint64, error) {
	return n.reports.since.Get(ctx, n.client.EnableFeeds)
}

// withKindAndLevel returns a copy of self with the store's kind of data and its release's level.
func (n *Node) withKindAndLevel(self *metapb.Store) (*metapb.Store, error) {
	k, err := n.kind.Learn()
	described := *self
	fields := extpb.Unshare(extpb.Store(&described))
	fields.AddLevel(feature.Newest)
	fields.AddKind(string(k))
	return &described, err
}
