package node

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/proto/kind"
)

// How the feature level of this release comes into force:
//
//  1. A store that wants to write data of that level asks the scheduler.
//  2. If every store has registered with that level, the scheduler marks its own directory and
//     records the level. From then on it registers no older store.
//  3. The store marks its directory, and only then proposes such data.
//  4. A marked store announces the level on each of its Raft streams before the next message
//     (level_streams.go). The receiver marks its directory before it reads on, and an older
//     release ends the stream.
//
// So data of the new level passes only from one marked directory to another, and no store waits
// for one that is down.

// level knows whether the feature level of this release is in force.
type level struct {
	dir       *dataDir
	scheduler Scheduler
	fail      func(error) // ends the store
	log       *slog.Logger

	inForce atomic.Bool   // the data directory says so
	wanted  chan struct{} // capacity 1: the scheduler should be asked
}

func newLevel(n *Node) *level {
	l := &level{dir: n.dir, scheduler: n.scheduler, fail: n.fail, log: n.log, wanted: make(chan struct{}, 1)}
	l.inForce.Store(n.ident.upgraded)
	return l
}

// upgraded reports whether feature level 2 is in force: floors, conditional deletes and locks of
// async commit may be proposed. While it is not, a call makes the store ask for it in the
// background. That ends the way back to older releases, so call it only with such data to write.
func (n *Node) upgraded() bool { return n.level.need() }

func (l *level) need() bool {
	if l.inForce.Load() {
		return true
	}
	select {
	case l.wanted <- struct{}{}:
	default:
	}
	return false
}

// heldBackInterval is the time between two log lines of a store that waits for the level.
const heldBackInterval = 10 * time.Minute

// run asks the scheduler whenever the level is wanted, until it is in force or ctx ends.
func (l *level) run(ctx context.Context) {
	var logged time.Time
	for pause := pollFirst; ; pause = min(2*pause, pollLast) {
		select {
		case <-ctx.Done():
			return
		case <-l.wanted:
		}
		inForce, err := l.scheduler.RaiseLevel(ctx, kind.Level)
		if inForce >= kind.Level {
			_ = l.note() // a failure has ended the store
			return
		}
		if pause == pollLast && time.Since(logged) > heldBackInterval {
			l.log.Warn("feature level is not in force, so no garbage is collected and commits take two phases: "+
				"upgrade the scheduler and the stores that flotilla status names", "level", kind.Level, "err", err)
			logged = time.Now()
		}
		_ = env.Real().Sleep(ctx, pause)
	}
}

// note marks the data directory, and then lets the store use the level.
func (l *level) note() error {
	if err := l.dir.amend(func(i *ident) { i.upgraded = true }); err != nil {
		l.fail(err)
		return err
	}
	if !l.inForce.Swap(true) {
		l.log.Info("feature level is in force: older releases refuse the data directory from now on", "level", kind.Level)
	}
	return nil
}
