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

	// Scarce reports whether the disk is short of space, and whether a flush still fits on it. Nil
	// means that it has room.
	Scarce func() (scarce, fits bool)
}

// LogKeeper frees log space each time it is offered the store's current time.
type LogKeeper = loop.Worker[time.Duration]

// NewLogKeeper returns a worker that purges the segments that no region needs. It flushes
// the engine on request, or when the log is large and the engine has not flushed for long.
// The log can be compacted only up to the engine's durable state, and an engine with few
// writes may not flush for days. On a nearly full disk, any log of several segments is large.
func NewLogKeeper(o LogKeeperOptions) *LogKeeper {
	k := &logKeeper{LogKeeperOptions: o}
	return loop.NewWorker(1, k.look)
}

const (
	// scarceHaste is how many times sooner the engine is flushed on a nearly full disk.
	scarceHaste = 6

	scarceFlushTimeout = 10 * time.Second
)

type logKeeper struct {
	LogKeeperOptions
	durable uint64
	movedAt time.Duration // when durable was first seen
}

func (k *logKeeper) look(ctx context.Context, now time.Duration) {
	if k.Snapshots != nil {
		k.Snapshots.Collect()
	}
	scarce, fits := false, true
	if k.Scarce != nil {
		scarce, fits = k.Scarce()
	}
	if err := k.purge(scarce); err != nil {
		k.Fatal(errors.Wrap(err, "purge raft log"))
		return
	}
	if durable := k.Engine.DurableSeq(); durable != k.durable {
		k.durable, k.movedAt = durable, now
	}
	wanted := k.Wanted != nil && k.Wanted()
	large := now-k.movedAt >= k.FlushAfter && k.Log.Stats().DiskBytes >= k.FlushBytes
	pressing := scarce && fits && k.Log.Stats().Segments > 1 && now-k.movedAt >= k.scarceFlushAfter()
	if k.Engine.LastSeq() == k.durable || !wanted && !large && !pressing {
		return
	}
	if scarce && !wanted { // an engine may wait for room, which only a later purge can make
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, scarceFlushTimeout)
		defer cancel()
	}
	k.Logger.Info("flushing the engine, so that the raft log can be compacted", "bytes", k.Log.Stats().DiskBytes)
	k.movedAt = now
	if err := k.Engine.Flush(ctx); err != nil && ctx.Err() == nil {
		k.Fatal(errors.Wrap(err, "flush engine"))
	}
}

// scarceFlushAfter replaces FlushAfter on a nearly full disk. An engine with much debt is not
// hurried: its compactions may not fit, and each flush leaves one more table for reads to search.
func (k *logKeeper) scarceFlushAfter() time.Duration {
	if e, ok := k.Engine.(interface{ Debt() float64 }); ok && e.Debt() >= throttleFrom {
		return k.FlushAfter
	}
	return k.FlushAfter / scarceHaste
}

func (k *logKeeper) purge(scarce bool) error {
	if log, ok := k.Log.(interface{ SetScarce(bool) error }); ok {
		if err := log.SetScarce(scarce); err != nil {
			return err
		}
	}
	return k.Log.Purge()
}
