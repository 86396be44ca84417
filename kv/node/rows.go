package node

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/fsck"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// NoReplica means that a directory holds no replica of a region.
type NoReplica struct {
	Dir    string
	Region uint64
}

func (e *NoReplica) Error() string {
	return fmt.Sprintf("data directory %s: no replica of region %d", e.Dir, e.Region)
}

// rowsAtOnce is how many rows are read from one view.
const rowsAtOnce = 1000

// Rows visits, in key order, the rows that clients would read from a stopped store's replica of
// o.Region. It ignores the locks of transactions and changes nothing. REQUIRES: the directory is
// not in use (LockStopped), and the store stopped cleanly: unflushed writes are missing.
func Rows(ctx context.Context, o FsckOptions, visit func(key, value []byte) error) error {
	found := &fsck.Report{Dir: o.Dir}
	if err := readIdentity(o.Dir, found); err != nil {
		return err
	}
	e, err := openCopy(filepath.Join(o.Dir, engineDir), o.Scratch, found.Engine)
	if err != nil {
		return err
	}
	defer e.Close()
	r, err := replicaIn(e, o)
	if err != nil {
		return err
	}
	return visitRows(ctx, e, r, kind.Kind(found.Kind), visit)
}

func visitRows(ctx context.Context, e engine.Engine, r *metapb.Region, of kind.Kind, visit func(key, value []byte) error) error {
	const self = 1 // the only member, regardless of the real ones
	r.Peers = []*metapb.Peer{{Id: self, StoreId: self}}
	b, ref := local.New(e, r, self), region.Ref{Region: r.Id, Epoch: region.EpochOf(r)}
	next := func(from []byte) ([]raw.Pair, error) {
		return raw.New(b, raw.Options{Encoded: of == kind.Transactional}).Scan(ctx, ref, raw.Scan{Start: from, Limit: rowsAtOnce})
	}
	from := r.StartKey
	if of == kind.Transactional {
		from, _ = mvcc.DecodeKey(from)
		// Only the region of a raw keyspace has raw rows.
		if err := visitPages(next, from, visit); err != nil {
			return err
		}
		next = func(from []byte) ([]raw.Pair, error) { return committed(ctx, b, ref, from) }
	}
	return visitPages(next, from, visit)
}

func visitPages(next func(from []byte) ([]raw.Pair, error), from []byte, visit func(key, value []byte) error) error {
	for {
		rows, err := next(from)
		if err != nil || len(rows) == 0 {
			return err
		}
		for _, row := range rows {
			if err := visit(row.Key, row.Value); err != nil {
				return err
			}
		}
		from = base.NextKey(rows[len(rows)-1].Key)
	}
}

// committed reads the newest values that transactions have committed.
func committed(ctx context.Context, b *local.Backend, ref region.Ref, from []byte) (pairs []raw.Pair, err error) {
	kv := txn.New(b, txn.Options{Locks: memlock.NewTable(0)})
	rows, err := kv.Scan(ctx, ref, txn.Read{At: percolator.Newest, ReadCommitted: true}, txn.Scan{Start: from, Limit: rowsAtOnce})
	for _, row := range rows {
		pairs = append(pairs, raw.Pair{Key: row.Key, Value: row.Value})
	}
	return pairs, err
}

// replicaIn returns the descriptor of o.Region in the engine, or a *NoReplica.
func replicaIn(e engine.Engine, o FsckOptions) (*metapb.Region, error) {
	view := e.Snapshot()
	defer view.Close()
	value, found, err := view.Get(engine.Local, keys.RegionStateKey(o.Region))
	if err != nil {
		return nil, errors.Wrapf(err, "region %d: read its state", o.Region)
	}
	if !found {
		return nil, &NoReplica{o.Dir, o.Region}
	}
	state, err := apply.DecodeRegionState(value)
	if err != nil {
		return nil, errors.WithMessagef(err, "region %d", o.Region)
	}
	if state.State == raft_serverpb.PeerState_Tombstone {
		return nil, &NoReplica{o.Dir, o.Region}
	}
	return state.Region, nil
}
