package worker

import (
	"context"
	"log/slog"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/loop"
)

// LogKeeperOptions connect a LogKeeper to its store.
type LogKeeperOptions struct {
	Log interface {
		Purge() error
		Stats() logstore.Stats
	}
	Engine interface {
		LastSeq() uint64
		DurableSeq() uint64
		Flush(context.Context) error
	}
	Snapshots  interface{ Collect() } // nil: there are none
	Logger     *slog.Logger
	Fatal      func(error) // receives a storage failure
	Wanted     func() bool // reports whether the store waits for a flush; may be nil
	FlushBytes int64
	FlushAfter time.Duration
}

// LogKeeper frees log space each time it is offered the store's current time.
type LogKeeper = loop.Worker[time.Duration]

// NewLogKeeper returns a worker that purges the segments that no region needs. It flushes
// the engine on request, or when the log is large and the engine has not flushed for long.
// The log can be compacted only up to the engine's durable state, and an engine with few
// writes may not flush for days.
func NewLogKeeper(o LogKeeperOptions) *LogKeeper {
	k := &logKeeper{LogKeeperOptions: o}
	return loop.NewWorker(1, k.look)
}

type logKeeper struct {
	LogKeeperOptions
	durable uint64
	movedAt time.Duration // when durable was first seen
}

func (k *logKeeper) look(ctx context.Context, now time.Duration) {
	if k.Snapshots != nil {
		k.Snapshots.Collect()
	}
	if err := k.Log.Purge(); err != nil {
		k.Fatal(errors.Wrap(err, "purge raft log"))
		return
	}
	if durable := k.Engine.DurableSeq(); durable != k.durable {
		k.durable, k.movedAt = durable, now
	}
	wanted := k.Wanted != nil && k.Wanted()
	large := now-k.movedAt >= k.FlushAfter && k.Log.Stats().DiskBytes >= k.FlushBytes
	if k.Engine.LastSeq() == k.durable || !wanted && !large {
		return
	}
	k.Logger.Info("flushing the engine, so that the raft log can be compacted", "bytes", k.Log.Stats().DiskBytes)
	k.movedAt = now
	if err := k.Engine.Flush(ctx); err != nil && ctx.Err() == nil {
		k.Fatal(errors.Wrap(err, "flush engine"))
	}
}
