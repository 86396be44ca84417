package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// A cluster holds raw keys or transactions, never both: clients read the bounds of regions
// in one way or the other. A new cluster is undecided if all of its stores can hold both.
// The first write decides, or the first store that registers and is of one kind already. A cluster
// can also be created with its kind.

// kindMark is the kind of the cluster as it is in storage.
type kindMark struct {
	kind     kind.Kind
	revision int64
}

func loadKind(ctx context.Context, kv storage.KV, bootstrapped bool) (kindMark, error) {
	item, err := kv.Get(ctx, storage.KindPath)
	switch {
	case err != nil:
		return kindMark{}, err
	case item == nil && bootstrapped:
		return kindMark{kind: kind.Raw}, nil
	case item == nil:
		return kindMark{kind: kind.Undecided}, nil
	}
	k := kind.Kind(item.Value)
	if !k.Valid() {
		return kindMark{}, &storage.Corrupt{Key: item.Key, What: fmt.Sprintf("%q is not a kind of data", item.Value)}
	}
	return kindMark{k, item.Revision}, nil
}

// Kind returns the kind of data that the cluster holds.
func (c *Cluster) Kind() kind.Kind {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.kind.kind
}

// DecideKind returns the kind of the cluster, which is the wanted one if it was undecided
// and every store can hold that.
func (c *Cluster) DecideKind(ctx context.Context, wanted kind.Kind) (kind.Kind, error) {
	c.changing.Lock()
	defer c.changing.Unlock()
	switch {
	case wanted != kind.Raw && wanted != kind.Transactional:
		return "", &BadKind{wanted}
	case !c.Bootstrapped():
		return "", ErrNotBootstrapped
	case c.Kind() != kind.Undecided:
		return c.Kind(), nil
	case c.hasRawStore():
		wanted = kind.Raw
	}
	err := c.writeKind(ctx, wanted)
	if errors.Is(err, storage.ErrConflict) { // an earlier write with an unknown outcome succeeded
		return c.Kind(), nil
	}
	return c.Kind(), err
}

// writeKind stores the kind atomically with the other changes. After ErrConflict, c.kind
// holds the stored kind. REQUIRES: c.changing.
func (c *Cluster) writeKind(ctx context.Context, k kind.Kind, others ...storage.Op) error {
	revision, err := c.o.KV.Commit(ctx, storage.Txn{
		If:   []storage.Cond{{Key: storage.KindPath, Revision: c.kind.revision}},
		Then: append(others, storage.Put(storage.KindPath, []byte(k))),
	})
	mark := kindMark{k, revision}
	if errors.Is(err, storage.ErrConflict) {
		var failed error
		if mark, failed = loadKind(ctx, c.o.KV, true); failed != nil {
			return failed
		}
	} else if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kind = mark
	return err
}

// kindOf returns the kind of data that a store can hold. A release without kinds holds raw
// keys only.
func kindOf(s *metapb.Store) kind.Kind {
	if k := kind.Kind(extpb.Store(s).Kind()); k.Valid() {
		return k
	}
	return kind.Raw
}

// kindWith returns the kind of a cluster after a store has registered.
func kindWith(cluster kind.Kind, s *metapb.Store) (kind.Kind, error) {
	own := kindOf(s)
	switch {
	case own == cluster || own == kind.Undecided:
		return cluster, nil
	case cluster == kind.Undecided:
		return own, nil
	case cluster == kind.Transactional:
		return "", &BadStore{Store: s.Id, Why: "this cluster is transactional, and the store can hold raw keys only: " +
			"run the same release as the other stores, with an empty data directory"}
	}
	return "", &BadStore{Store: s.Id, Why: "this cluster holds raw keys, and the data directory belongs to a transactional store"}
}

// hasRawStore reports whether a registered store can hold raw keys only.
func (c *Cluster) hasRawStore() bool {
	for _, s := range c.Stores() {
		if !s.Removed() && s.Meta.Address != "" && kindOf(s.Meta) == kind.Raw {
			return true
		}
	}
	return false
}
