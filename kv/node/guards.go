package node

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/feature"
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
		Mark:   n.markLevel,
		Kind:   n.kind.Known,
		Told:   n.kind.Told,
		Raise:  n.scheduler.RaiseLevel,
		Logger: n.log,
	})
}

func (n *Node) markLevel(level uint64) error {
	if feature.Keyspaces.In(level) {
		n.catalog.Require()
	}
	return n.amend(func(i *ident) { i.level = level })
}

// amend persists a change of the identity. A failure ends the store.
func (n *Node) amend(change func(*ident)) error {
	err := n.dir.amend(change)
	if err != nil {
		n.fail(err)
	}
	return err
}

// needs returns a callback that reports whether a feature may be used, and requests it if not.
func (n *Node) needs(f feature.Feature) func() bool {
	return func() bool { return n.level.Need(f) }
}

// has is like needs, but requests nothing. It suits a feature that is not worth losing the ability
// to downgrade.
func (n *Node) has(f feature.Feature) func() bool {
	return func() bool { return n.level.Has(f) }
}

// feedsSince puts the level of transactional watches in force, and returns the time from which they
// can rely on reset times. It returns 0 while older releases hold the level back.
func (n *Node) feedsSince(ctx context.Context) (uint64, error) {
	return n.reports.since.Get(ctx, n.level, n.client.EnableFeeds)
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
