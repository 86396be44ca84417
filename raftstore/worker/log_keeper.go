package worker

import (
	"context"
	"log/slog"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/loop"
)

// LogKeeperOptions are what a log keeper works on.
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
	Fatal      func(error) // told of a storage failure
	Wanted     func() bool // somebody waits for the engine to be durable; nil: never
	FlushBytes int64
	FlushAfter time.Duration
}

// LogKeeper gives back what space of the log it can, each time it is offered the
// time of day.
type LogKeeper = loop.Worker[time.Duration]

// NewLogKeeper gives up segments that no region needs. When the log has grown
// large and the engine has not flushed for long, it asks the engine to: the log
// is cut only below what the engine has durable, and an engine with few writes
// may not flush by itself for days.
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
	k.Logger.Info("flushing the engine, so that the raft log can be cut", "bytes", k.Log.Stats().DiskBytes)
	k.movedAt = now
	if err := k.Engine.Flush(ctx); err != nil && ctx.Err() == nil {
		k.Fatal(errors.Wrap(err, "flush engine"))
	}
}
