package node

import (
	"context"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/server"
)

// compact gives the space of deleted rows back. It checks the store's id, because a status address
// that is valid only on a store's machine may reach another store.
func (n *Node) compact(ctx context.Context, store uint64) (done server.Compacted, err error) {
	switch {
	case n.opened.Load() == nil:
		return done, errors.New("the store has not opened its regions yet")
	case store != n.ident.store:
		return done, errors.Errorf("store %d answers at the status address of store %d: set server.advertise-status-addr on the latter "+
			"to an address that this machine can reach, or run this command on its machine", n.ident.store, store)
	case !n.compacting.TryLock():
		return done, errors.Errorf("store %d is already compacting on request: try again when that has ended", store)
	}
	defer n.compacting.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)()

	began := time.Now()
	done.BytesBefore = n.engine.Stats().DiskBytes
	n.log.Info("compacting deleted rows on request", "bytes", done.BytesBefore)
	err = n.engine.Compact(ctx)
	done.BytesAfter = n.engine.Stats().DiskBytes
	line := []any{"bytes_before", done.BytesBefore, "bytes_after", done.BytesAfter, "took", time.Since(began)}
	if err == nil {
		n.log.Info("deleted rows compacted on request", line...)
		return done, nil
	}
	switch {
	case n.ctx.Err() != nil:
		err = errors.New("the store is stopping")
	case errors.As(err, new(*engine.NoRoom)):
		err = server.ErrDiskTooFull
	}
	n.log.Warn("compaction on request is incomplete", append(line, "err", err)...)
	return done, errors.WithMessagef(err, "store %d has not compacted all deleted rows", store)
}
