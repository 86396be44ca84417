package stores

import (
	"context"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/snap"
)

// openSnapshots opens the directory of snapshots on the machine's disk.
func (p *process) openSnapshots() (err error) {
	c := snap.DefaultConfig()
	c.ChunkBytes, c.StallAfter, c.Deadline, c.RetryAfter = p.cluster.options.chunkBytes, 0, 0, 0
	c.SendAttempts = 1
	p.snapshots, err = snap.Open(snap.Options{
		FS: p.machine.Disk, Dir: "snap", StoreID: uint64(p.machine.ID), Config: c, Env: snapshotWorld{p},
		Ranges: apply.Ranges, Needed: recovery.NeedsSnapshot(p.log),
	})
	return err
}

// snapshotWorld is the world as the work on snapshots sees it: nobody waits in it.
type snapshotWorld struct{ p *process }

func (w snapshotWorld) Now() time.Time { return w.p.now() }

func (w snapshotWorld) Sleep(ctx context.Context, _ time.Duration) error { return ctx.Err() }

func (w snapshotWorld) Go(f func()) { w.p.machine.After(0, f) }

// snapshotStream carries a file to another machine. It moves in no time, but any
// chunk may be the last one: either end may be gone, and so may the link.
type snapshotStream struct {
	from, to *process
	peer     uint64 // that receives it
	in       *raftstore.SnapshotInProgress
}

var errBrokenStream = errors.New("the stream is broken")

// openSnapshot is raftstore.Options.OpenSnapshot.
func (p *process) openSnapshot(ctx context.Context, m *raft_serverpb.RaftMessage) (snap.SendStream, int64, error) {
	to := int(m.ToPeer.StoreId)
	if to < 1 || to > len(p.cluster.Machines) {
		return nil, 0, errors.Errorf("there is no store %d", to)
	}
	s := &snapshotStream{from: p, to: p.cluster.running[to], peer: m.ToPeer.Id}
	if !s.whole() || p.cluster.withholds && !p.cluster.judge.filled[s.peer] {
		return nil, 0, errBrokenStream
	}
	data, err := m.Marshal()
	if err != nil {
		return nil, 0, err
	}
	received := &raft_serverpb.RaftMessage{}
	if err := received.Unmarshal(data); err != nil {
		return nil, 0, err
	}
	p.cluster.World.NoteBytes(data)
	p.cluster.World.Remarkf(p.machine.ID, "machine %d sends a snapshot of region %d at %d to machine %d",
		p.machine.ID, m.RegionId, m.Message.GetSnapshot().GetMetadata().GetIndex(), to)
	if s.in, err = s.to.store.AcceptSnapshot(ctx, received); err != nil {
		p.cluster.World.Remarkf(to, "machine %d refuses it: %v", to, err)
		if strings.Contains(err.Error(), "it overlaps region") {
			p.cluster.overlapped[m.ToPeer.Id] = true
		}
		return nil, 0, &snap.Refused{Err: err}
	}
	p.streams = append(p.streams, s)
	return s, s.in.Have(), nil
}

// hangUpStreams: a stream lasts as long as the step that sends on it. However that
// ended, the receiver sees the end.
func (p *process) hangUpStreams() {
	for _, s := range p.streams {
		s.in.Close()
	}
	p.streams = nil
}

// whole reports whether the next chunk arrives. Asking is an effect.
func (s *snapshotStream) whole() bool {
	return s.from.effect() && s.to != nil && s.to.alive() && !s.to.machine.Paused() &&
		s.from.cluster.Network.Whole(s.from.machine.ID, s.to.machine.ID)
}

// Send implements snap.SendStream.
func (s *snapshotStream) Send(chunk []byte) error {
	if !s.whole() {
		return errBrokenStream
	}
	return s.in.Write(chunk)
}

// CloseAndRecv implements snap.SendStream.
func (s *snapshotStream) CloseAndRecv() error {
	if !s.whole() {
		return errBrokenStream
	}
	if err := s.in.Finish(context.Background()); err != nil {
		s.from.cluster.World.Remarkf(s.to.machine.ID, "machine %d does not take the snapshot: %v", s.to.machine.ID, err)
		return &snap.Refused{Err: err}
	}
	s.to.cluster.judge.filled[s.peer] = true
	s.to.wake()
	if !s.whole() {
		return errBrokenStream // it has arrived, and the sender does not hear of it
	}
	return nil
}
