package worker

import (
	"context"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/snap"
)

// SnapshotsOptions connect Snapshots to its store.
type SnapshotsOptions struct {
	Manager *snap.Manager
	Engine  engine.Engine
	// Open opens a stream to the store of the message's ToPeer and offers the
	// snapshot on it.
	Open func(ctx context.Context, m *raft_serverpb.RaftMessage) (snap.SendStream, int64, error)
	// Tell sends a result to a region's peer. It never blocks.
	Tell func(region uint64, m peer.Msg)
	// Suspect receives the error of each build, which may be nil, and reports whether it means
	// damaged data.
	Suspect func(region uint64, err error) (damaged bool)
	// Rows is called when an install's rows are in the engine.
	Rows   func(apply.Snapshot)
	Fatal  func(error) // receives a storage failure
	Logger *slog.Logger
}

// Snapshots builds, sends and installs snapshots. Each kind of work has its own queue,
// because each waits for a different resource. The manager limits their concurrency. A
// build or send without room fails, and Raft asks again.
type Snapshots struct {
	o       SnapshotsOptions
	build   *loop.Worker[Build]
	send    *loop.Worker[*sending]
	install *loop.Worker[Installation]

	mu    sync.Mutex
	sends map[peer.CancelSnapshot]*sending // queued and running sends
}

// sending is a queued or running send, which the peer can cancel.
type sending struct {
	task   *peer.SendSnapshot
	wanted context.Context
	cancel context.CancelFunc
}

func (s *sending) id() peer.CancelSnapshot {
	return peer.CancelSnapshot{Region: s.task.Key.Region, Store: s.task.Message.ToPeer.StoreId, Index: s.task.Key.Index}
}

// Build is a view of a region that is to become a file.
type Build struct {
	Source   snap.Source
	Snapshot apply.Snapshot // the build adds the manifest
}

// Installation is a received file that is to replace the rows of a region.
type Installation struct {
	Snapshot apply.Snapshot
	Handle   *snap.Handle
	Clear    []engine.Range // the region's previous ranges
}

// The queues hold at least one item of every region that can have one.
const (
	queuedBuilds   = 64
	queuedSends    = 256
	queuedInstalls = 1 << 16
)

// The most goroutines for each kind of work.
const (
	builders   = 4
	senders    = 64 // the most that flotilla transfers limit allows
	installers = 2
)

// withinCores limits the goroutines whose work takes a whole core. With more of them than cores, each
// step of each request would wait for their time slices.
func withinCores(most int) int { return max(1, min(most, runtime.GOMAXPROCS(0)/2)) }

// NewSnapshots returns the idle snapshot workers of one store.
func NewSnapshots(o SnapshotsOptions) *Snapshots {
	s := &Snapshots{o: o, sends: map[peer.CancelSnapshot]*sending{}}
	s.build = loop.NewDiscardingWorker(queuedBuilds, s.doBuild, func(b Build) { b.Source.View.Close() })
	s.send = loop.NewWorker(queuedSends, s.doSend)
	s.install = loop.NewWorker(queuedInstalls, s.doInstall)
	return s
}

// Run starts the workers, which run until ctx ends. start must run its argument in a new goroutine.
func (s *Snapshots) Run(ctx context.Context, start func(func())) {
	for range withinCores(builders) {
		start(func() { s.build.Run(ctx) })
	}
	for range senders {
		start(func() { s.send.Run(ctx) })
	}
	for range withinCores(installers) {
		start(func() { s.install.Run(ctx) })
	}
}

// Step processes one item of each queue and reports whether there was any.
func (s *Snapshots) Step(ctx context.Context) bool {
	did := s.build.Step(ctx)
	did = s.send.Step(ctx) || did
	return s.install.Step(ctx) || did
}

// Build queues a build and takes ownership of its view. The peer receives SnapshotBuilt.
func (s *Snapshots) Build(b Build) {
	if !s.build.Offer(b) {
		b.Source.View.Close()
		s.o.Tell(b.Source.Region, &peer.SnapshotBuilt{Err: errors.New("too many snapshots wait to be built")})
	}
}

// Send queues a send. The peer receives SnapshotSent.
func (s *Snapshots) Send(t *peer.SendSnapshot) {
	of := &sending{task: t}
	of.wanted, of.cancel = context.WithCancel(context.Background())
	s.mu.Lock()
	s.sends[of.id()] = of
	s.mu.Unlock()
	if !s.send.Offer(of) {
		s.sent(of, errors.New("too many snapshots wait to be sent"), false)
	}
}

// Cancel cancels a queued or running send.
func (s *Snapshots) Cancel(c peer.CancelSnapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if of := s.sends[c]; of != nil {
		of.cancel()
	}
}

// Install queues the replacement of a region's rows. On success it calls Rows; if the file
// is damaged, the peer receives InstallFailed.
func (s *Snapshots) Install(i Installation) {
	if !s.install.Offer(i) {
		s.o.Logger.Warn("snapshot install postponed until the next start; its queue is full or closed", "region", i.Snapshot.Region.Id)
	}
}

// Close drops the queued work.
// REQUIRES: the workers have stopped.
func (s *Snapshots) Close() {
	s.build.Close()
	s.send.Close()
	s.install.Close()
}

func (s *Snapshots) doBuild(ctx context.Context, b Build) {
	built := &peer.SnapshotBuilt{Snapshot: b.Snapshot}
	h, err := s.o.Manager.Build(ctx, b.Source)
	if err == nil {
		built.Snapshot.Manifest = h.Manifest()
		h.Release() // the manager keeps the file for a while, for the send
	}
	built.Err = err
	s.o.Suspect(b.Source.Region, err)
	s.log(ctx, "cannot build a snapshot", b.Source.Key, err)
	s.o.Tell(b.Source.Region, built)
}

func (s *Snapshots) doSend(ctx context.Context, of *sending) {
	t := of.task
	if of.wanted.Err() != nil {
		s.sent(of, snap.ErrCancelled, false)
		return
	}
	h, _ := s.o.Manager.Find(t.Key.Region, t.Key.Index)
	if h == nil || h.Manifest().Key != t.Key {
		if h != nil {
			h.Release()
		}
		s.sent(of, errors.Errorf("the file of %s is gone", t.Key), true)
		return
	}
	defer h.Release()
	wanted, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer context.AfterFunc(of.wanted, func() { end(snap.ErrCancelled) })()
	err := s.o.Manager.Send(wanted, h, t.Message.ToPeer.StoreId, func(ctx context.Context) (snap.SendStream, int64, error) {
		return s.o.Open(ctx, t.Message)
	})
	s.log(ctx, "cannot send a snapshot", t.Key, err)
	s.sent(of, err, errors.As(err, new(*snap.Corrupt)))
}

// sent reports the result to the peer, which may repeat the same send at once.
func (s *Snapshots) sent(of *sending, err error, gone bool) {
	of.cancel()
	s.mu.Lock()
	if s.sends[of.id()] == of {
		delete(s.sends, of.id())
	}
	s.mu.Unlock()
	t := of.task
	s.o.Tell(t.Key.Region, &peer.SnapshotSent{To: t.Message.ToPeer.Id, Index: t.Key.Index, Err: err, Gone: gone})
}

// log logs a failure. A lack of room and a cancellation are expected, and logged only at debug level.
func (s *Snapshots) log(ctx context.Context, what string, key snap.Key, err error) {
	switch {
	case err == nil || ctx.Err() != nil:
	case errors.As(err, new(*snap.Busy)) || errors.Is(err, snap.ErrCancelled):
		s.o.Logger.Debug(what, "region", key.Region, "term", key.Term, "index", key.Index, "err", err)
	default:
		s.o.Logger.Warn(what, "region", key.Region, "term", key.Term, "index", key.Index, "err", err)
	}
}

// busyPause is the time between two attempts to begin an install.
const busyPause = 200 * time.Millisecond

// doInstall retries an install until it succeeds, because its replica cannot continue
// without it. A failure of the engine stops the store; an unreadable file stops only this
// replica.
func (s *Snapshots) doInstall(ctx context.Context, i Installation) {
	for {
		_, err := s.o.Manager.Ingest(ctx, i.Handle, snap.Install{Engine: s.o.Engine, Clear: i.Clear})
		switch {
		case err == nil:
			s.o.Rows(i.Snapshot)
			return
		case ctx.Err() != nil, errors.Is(err, snap.ErrClosed):
			return // the next start resumes the install
		case errors.As(err, new(*snap.Busy)), errors.Is(err, snap.ErrCancelled):
			_ = env.Real().Sleep(ctx, busyPause) // the next attempt sees the end of ctx
		case DamagedFile(err):
			s.o.Tell(i.Snapshot.Region.Id, &peer.InstallFailed{Err: err})
			return
		default:
			s.o.Fatal(errors.Wrapf(err, "region %d: install a snapshot", i.Snapshot.Region.Id))
			return
		}
	}
}

// DamagedFile reports whether an install failed because of its file, so that nothing was changed.
func DamagedFile(err error) bool {
	return errors.As(err, new(*snap.Corrupt)) || errors.As(err, new(*snap.Mismatch)) ||
		errors.As(err, new(*snap.Newer)) || errors.Is(err, os.ErrNotExist)
}
