package gate

import (
	"context"
	"errors"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/kv/internal/lockwait"
)

// VisibleWaits removes the waits for keys that the caller may not read. A V2 client gets only those
// of the keyspace that it names, because it cannot decode others.
func (g *Gate) VisibleWaits(ctx context.Context, c *kvrpcpb.Context, waits []*waitpb.Wait) []*waitpb.Wait {
	if !g.InUse() {
		return waits
	}
	x, who, own := g.o.Catalog.Index(), g.Caller(ctx), keyspace.Txn.Range(c.GetKeyspaceId())
	return slices.DeleteFunc(waits, func(w *waitpb.Wait) bool {
		return !readable(x, who, w.Key) || c.GetApiVersion() == kvrpcpb.APIVersion_V2 && !own.Contains(w.Key)
	})
}

// Redact returns the error of a lock request without the keys and tags that the caller may not read.
func (g *Gate) Redact(ctx context.Context, err error) error {
	if err == nil || !g.InUse() {
		return err
	}
	var ring *lockwait.Deadlock
	if !errors.As(err, &ring) {
		return err
	}
	x, who, redacted := g.o.Catalog.Index(), g.Caller(ctx), *ring
	redacted.Chain = slices.Clone(ring.Chain)
	for i, w := range ring.Chain {
		if !readable(x, who, w.Key) {
			redacted.Chain[i] = &waitpb.Wait{Waiter: w.Waiter, Holder: w.Holder}
		}
	}
	return &redacted
}

func readable(x *keyspace.Index, who keyspace.Caller, key []byte) bool {
	return x != nil && !x.Mask(who).HidesKey(key)
}
