package raftstore

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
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

// Options wire a store.
type Options struct {
	StoreID, ClusterID uint64
	Config             Config

	Engine    engine.Engine
	Log       *logstore.Store
	Transport Transport
	Scheduler worker.Scheduler // nil: nobody is told, and no region is split

	// OldCopy says that engine and log are older than what this store has vouched for; nil:
	// they are not. All replicas in them are out of service from then on, also when Open is
	// called without it, until a plan (Recover) has one of them lead.
	OldCopy *recovery.OldCopy

	// Follow has a family of the engine followed in memory; the zero value does not. The
	// follower must know what the family holds when Open is called. From then on it hears
	// of every change, recovery and snapshots included, before a reader can find the region
	// fresh and before the write is answered.
	Follow Follow

	// AlignSplitKey moves the key of a transaction's row back to where all rows of its
	// user key begin; nil: every row may begin a region.
	AlignSplitKey func(key []byte) []byte

	// AdmitSplit is asked before a region is split at keys. An error refuses that, for
	// good unless it is a *region.Busy; nil: every key may begin a region.
	AdmitSplit func(ctx context.Context, keys [][]byte) error

	// Snapshots holds the files of regions on their way; nil: there are none, and
	// the log is kept for the slowest replica. Its Needed is recovery.NeedsSnapshot of Log.
	Snapshots *snap.Manager
	// OpenSnapshot opens a stream to the store of the message's ToPeer, offers the
	// snapshot on it and says how much of the file is there already.
	OpenSnapshot func(ctx context.Context, m *raft_serverpb.RaftMessage) (stream snap.SendStream, have int64, err error)

	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil: Status only
	Now     func() time.Time      // nil is time.Now; its monotonic reading counts
	Rand    *rand.Rand            // nil takes a source of its own
	Events  Events

	// FreeSpace is how many bytes the file system of engine and log has left; nil: the
	// disk is not guarded. It may take a while.
	FreeSpace func() (uint64, error)

	// Emptied is told before the log loses its last region, with which it looks like
	// one that was lost. An error ends the store. May be nil.
	Emptied func() error

	// Manual starts no goroutine: the caller steps the store.
	Manual bool

	// Fatal is told the first storage error, once. The process must end; nil panics.
	Fatal func(error)
}

// Follow names a family and who follows it.
type Follow struct {
	CF       engine.CF
	Follower engine.Follower
}

// Transport carries Raft messages to other stores. Messages may be lost,
// repeated and reordered.
type Transport interface {
	// Send takes a message over. It never blocks; what does not fit is dropped.
	Send(*raft_serverpb.RaftMessage)
	// Flush says that nothing more comes for now.
	Flush()
}

// RoleChange says that a peer's role, term or leader is now another.
type RoleChange = peer.RoleChange

// Events are told what changes in the store, from the loop where it changes.
// They must not block. Any of them may be nil.
type Events struct {
	// OnRole: a peer's role, term or leader is now another.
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
		return o, errors.Errorf("store %d: snapshots need a way to be sent", o.StoreID)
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
