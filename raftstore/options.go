package raftstore

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/worker"
	"github.com/flotillakv/flotilla/snap"
)

// Options hold a store's settings and dependencies.
type Options struct {
	StoreID, ClusterID uint64
	Config             Config

	Engine    engine.Engine
	Log       *logstore.Store
	Transport Transport
	Scheduler worker.Scheduler // nil: no reports and no splits

	// NewRaft creates the Raft of each replica; nil means raft.New.
	NewRaft peer.NewRaft

	// OldCopy is not nil if engine and log are older than the state that this store has
	// acknowledged. All their replicas are then quarantined, also after a later Open without
	// OldCopy, until a recovery plan (Recover) makes one of them lead.
	OldCopy *recovery.OldCopy

	// Restored is set if the disk is or has ever been such a copy. The store may then have
	// forgotten replicas that voted, so it takes new ones from leaders only.
	Restored bool

	// Compared reports whether the disk has been compared with the scheduler's record of it. Until
	// then it may be an older copy, so replicas come only from leaders here too. nil means that it
	// has.
	Compared func() bool

	// AtFloor reports whether feature.Floor is in force on the store. Until then the store is unfit to
	// lead, and writes no progress rows, which the release of its directory may ignore. nil means that
	// the level is in force.
	AtFloor func() bool

	// Follow, if set, reports the changes of one column family to a follower in memory. The
	// follower must know the family's content when Open is called. It then receives every
	// change, including recovery and snapshots, before a reader can find the region fresh and
	// before the write is answered.
	Follow Follow

	// DamagedRanges, if set, returns the ranges in which the engine has found damage. The store
	// calls it once a second, and has the replicas there checked. It must not block.
	DamagedRanges func() []engine.Range

	// AlignSplitKey moves the key of a transaction's row back to where all rows of its
	// user key begin; nil: every row may begin a region.
	AlignSplitKey func(key []byte) []byte

	// Metered reports whether a region counts towards a quota. Such a region is measured after small
	// changes too. It must not block, and may be nil.
	Metered func(*metapb.Region) bool

	// AdmitSplit is called before a region is split at keys. An error rejects the split,
	// permanently unless it is a *region.Busy. If nil, every key may begin a region.
	AdmitSplit func(ctx context.Context, keys [][]byte) error

	// Snapshots manages the snapshot files. If nil, the store uses no snapshots and keeps the
	// log for the slowest replica. The manager's Needed option must be
	// recovery.NeedsSnapshot(Log).
	Snapshots *snap.Manager
	// OpenSnapshot opens a stream to the store of the message's ToPeer, offers the snapshot on
	// it and returns how many bytes of the file the receiver already has.
	OpenSnapshot func(ctx context.Context, m *raft_serverpb.RaftMessage) (stream snap.SendStream, have int64, err error)

	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil: Status only
	Now     func() time.Time      // nil is time.Now; its monotonic reading counts
	Rand    *rand.Rand            // nil takes a source of its own
	Events  Events

	// FreeSpace returns the free bytes of the file system that holds engine and log. It may be
	// slow. If nil, the disk is not guarded.
	FreeSpace func() (uint64, error)

	// Emptied is called before the log's last region is deleted, because an empty log looks
	// like a lost one. An error stops the store. May be nil.
	Emptied func() error

	// Manual starts no goroutine: the caller steps the store.
	Manual bool

	// Fatal receives the first storage error, once. The process must end; nil panics.
	Fatal func(error)
}

// Follow names a column family and its follower.
type Follow struct {
	CF       engine.CF
	Follower engine.Follower
}

// Transport carries Raft messages to other stores. Messages may be lost,
// repeated and reordered.
type Transport interface {
	// Send takes ownership of a message. It never blocks: without room it drops the message.
	Send(*raft_serverpb.RaftMessage)
	// Flush marks the end of a batch of messages.
	Flush()
}

// RoleChange describes a change of a peer's role, term or leader.
type RoleChange = peer.RoleChange

// Events are callbacks that run on the loop where a change happens. They must not block.
// Any of them may be nil.
type Events struct {
	// OnRole is called when a peer's role, term or leader changes.
	OnRole func(RoleChange)
	// OnBatch and OnGroup see every engine batch and every log group before it is
	// written, OnMessage every message before it is sent: for traces.
	OnBatch   func(*engine.Batch)
	OnGroup   func(*logstore.Group)
	OnMessage func(*raft_serverpb.RaftMessage)
	// OnEntries sees the committed entries of a region before they are applied.
	OnEntries func(region uint64, entries []*eraftpb.Entry)
}

func (o Options) withDefaults() (Options, error) {
	switch {
	case o.StoreID == 0:
		return o, errors.New("a store needs an id")
	case o.Engine == nil, o.Log == nil, o.Transport == nil:
		return o, errors.Errorf("store %d: engine, log and transport are needed", o.StoreID)
	case o.Snapshots != nil && o.OpenSnapshot == nil:
		return o, errors.Errorf("store %d: Options.Snapshots requires Options.OpenSnapshot", o.StoreID)
	}
	if o.Follow.Follower != nil {
		o.Engine = engine.Follow(o.Engine, o.Follow.CF, o.Follow.Follower)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Rand == nil {
		o.Rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	}
	if o.Fatal == nil {
		o.Fatal = func(err error) { panic(err) }
	}
	if err := o.Config.Validate(); err != nil {
		return o, errors.WithMessagef(err, "store %d: config", o.StoreID)
	}
	if err := o.Config.ValidateEngine(o.Engine.Limits()); err != nil {
		return o, errors.WithMessagef(err, "store %d: config", o.StoreID)
	}
	return o, nil
}
