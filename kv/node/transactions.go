package node

import (
	"context"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/internal/closedrpc"
	"github.com/flotillakv/flotilla/kv/internal/deletedruns"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/raftstore"
)

// lockBytes is the approximate size of a lock in memory.
const lockBytes = 200

// followLocks loads the engine's locks into memory, and returns the hook with which raftstore
// keeps them up to date.
func (n *Node) followLocks() (raftstore.Follow, error) {
	n.locks = memlock.NewTable(int(n.memory.locks / lockBytes))
	if err := n.locks.Load(n.engine); errors.As(err, new(*engine.Corrupt)) {
		n.log.Error("a lock is damaged: locks are read from the engine", "err", err)
	} else if err != nil {
		return raftstore.Follow{}, errors.WithMessage(err, "read the locks of transactions")
	}
	return raftstore.Follow{CF: engine.Lock, Follower: n.locks}, nil
}

// followDeletedRuns returns the engine for raftstore, whose writes keep n.deletedRuns up to date.
func (n *Node) followDeletedRuns(e engine.Engine) engine.Engine {
	n.deletedRuns = deletedruns.NewTable(int(n.memory.deletedRuns()))
	return n.deletedRuns.Follow(e)
}

// keepsHead selects the etcd keyspaces, whose values begin with their revisions.
func (n *Node) keepsHead(key []byte) bool {
	x := n.catalog.Index()
	if x == nil {
		return false
	}
	k := x.OfKey(key).Keyspace // encoding leaves the prefix of a keyspace as it is
	return k != nil && k.Etcd()
}

// transactions returns the transaction layer over b. Its large answers share room with raw ones.
func (n *Node) transactions(b backend.Backend, room request.Room) *txn.KV {
	return txn.New(b, txn.Options{
		Env: n.host.Clock, Locks: n.locks, Now: n.timestamp, Spare: n.grace.Spare,
		Room: room, AnswerBytes: n.memory.largestAnswer(), ReportWaits: n.detector.Detect, Metrics: n.registry,
		BeginScan: n.deletedRuns.Begin, KeepsHead: n.keepsHead, Date: deadlineClock{n}.Now,
		Catalog: n.catalog.Index, Region: n.regionOf,
		Closed: &closedtime.Options{
			StoreID: n.ident.store, Replicas: n.store, Context: n.ctx, Metrics: n.registry,
			Stores: closedrpc.NewStores(n.ctx, n.ident.cluster, n.storeConnOptions()),
		},
		Deadlines: txnDeadlines{n},
	})
}

// timestamp returns a new timestamp from the scheduler.
func (n *Node) timestamp(ctx context.Context) (uint64, error) {
	physical, logical, err := n.scheduler.GetTS(ctx)
	if err != nil {
		return 0, err
	}

	now := txn.Timestamp(physical, logical)
	n.firstTS.CompareAndSwap(0, now)
	return now, nil
}

// Every timestampPause a transactional store persists a bound that lies timestampAhead in the
// future. A scheduler that replaces a lost one must continue above it.
const (
	timestampPause = 10 * time.Second
	timestampAhead = 30 * time.Second
)

// noteTimestamps runs until the store ends.
func (n *Node) noteTimestamps() {
	for ; n.ctx.Err() == nil; _ = env.Real().Sleep(n.ctx, timestampPause) {
		if !n.kind.Transactional() {
			continue
		}
		newest, err := n.timestamp(n.ctx)
		if err != nil {
			continue // without a scheduler there are no new ones
		}
		if err := n.dir.noteTimestamp(newest + txn.Timestamp(timestampAhead.Milliseconds(), 0)); err != nil {
			n.log.Warn("timestamp bound could not be saved; a recovered scheduler may repeat timestamps", "err", err)
		}
	}
}
