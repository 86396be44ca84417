package peer

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/snap"
)

// A snapshot brings a replica up to date when the log cannot.
//
// On the leader:
//  1. Raft asks storage for a snapshot and is told to retry. Output asks apply for a
//     view, from which a worker builds a file (SnapshotBuilt).
//  2. Raft retries when it next hears from the follower. Output emits the message as a
//     SendSnapshot task, apart from ordinary messages.
//  3. SnapshotSent reports success or failure to Raft.
//
// On the follower, where the message arrives after its file:
//  4. The message waits until all committed entries are applied and all splits and merges
//     are durable in the engine, because step 5 deletes the log that could repeat them.
//  5. Raft accepts the snapshot. One log group holds the intent, the empty log and the
//     hard state. From here on the installation cannot be undone.
//  6. When that group is durable, apply installs the snapshot. Until Installed the rows
//     are inconsistent and the applied index does not move.
//  7. When the installation is durable in the engine, the intent and the file are deleted.

// IntentMark is the region's mark in the log store that says which snapshot is
// being installed: an apply.EncodeIntent value.
const IntentMark byte = 2

// snapshots tracks the snapshots that this peer sends and installs.
type snapshots struct {
	offered bool // this store can build them

	wanted   bool              // Raft has asked for one that is not built
	building bool              // one is on its way to SnapshotBuilt
	built    *eraftpb.Snapshot // the newest, while this peer leads or is stranded
	members  *metapb.Region    // the descriptor in it
	version  uint64            // of the region's epoch now
	sending  []sentSnapshot

	forcedUntil uint64 // the applied index when this peer last stopped being a forced leader

	arrived *arrivedSnapshot // waits for its turn (4), or Raft has just been shown it
	install *install
}

type sentSnapshot struct{ to, store, index uint64 }

type arrivedSnapshot struct {
	message *raft_serverpb.RaftMessage
	shown   bool
}

// install is a snapshot that replaced the log.
type install struct {
	snapshot apply.Snapshot
	number   uint64 // of the Ready that carried it
	handed   bool   // to apply
	sequence uint64 // of the batch that completed it; 0 before
}

// SnapshotBuilt ends a build. A failed one is asked for again if need be.
type SnapshotBuilt struct {
	Snapshot apply.Snapshot
	Err      error
}

// SnapshotSent reports the outcome of a SendSnapshot.
type SnapshotSent struct {
	To, Index uint64
	Err       error
	Gone      bool // there is no such file any more, or it is damaged
}

// InstallFailed reports that the file of a snapshot that has replaced the log cannot be read.
// The peer is then quarantined and applies nothing more; the store keeps running.
type InstallFailed struct{ Err error }

func (*SnapshotBuilt) peerMsg() {}
func (*SnapshotSent) peerMsg()  {}
func (*InstallFailed) peerMsg() {}

// SendSnapshot asks the store to send a snapshot. It is answered with SnapshotSent.
type SendSnapshot struct {
	Message *raft_serverpb.RaftMessage
	Key     snap.Key
}

// CancelSnapshot ends the sending of a snapshot to a store, or keeps it from
// beginning: the replica there does not need it.
type CancelSnapshot struct{ Region, Store, Index uint64 }

// ReleaseSnapshot releases a region's received snapshot, which was rejected or is durably
// installed.
type ReleaseSnapshot struct{ Region uint64 }

func (*SendSnapshot) peerTask()    {}
func (*CancelSnapshot) peerTask()  {}
func (*ReleaseSnapshot) peerTask() {}

// give implements Raft's Storage.Snapshot. It returns the last snapshot if that reaches minIndex,
// lists the member and has the region's current version; otherwise it requests a build. A receiver
// rejects a snapshot that does not list it, or whose older range overlaps another of its regions.
func (s *snapshots) give(minIndex, to uint64) (*eraftpb.Snapshot, error) {
	if s.built != nil && s.built.Metadata.Index >= minIndex && region.PeerByID(s.members, to) != nil &&
		region.EpochOf(s.members).Version == s.version {
		return s.built, nil
	}
	s.wanted = s.offered
	return nil, raft.ErrSnapshotTemporarilyUnavailable
}

// askForView has a snapshot built when Raft has asked for one.
func (p *Peer) askForView(out *Output) {
	if p.snapshots.wanted && !p.snapshots.building && p.damaged == "" {
		p.snapshots.wanted, p.snapshots.building = false, true
		out.Apply = append(out.Apply, &apply.Capture{Region: p.region.Id, Bytes: p.estimate.size.Bytes})
	}
}

func (p *Peer) onSnapshotBuilt(m *SnapshotBuilt) {
	p.snapshots.building = false
	if m.Err != nil || !p.leads() && !p.stranded() || p.damaged != "" {
		return
	}
	data, err := apply.EncodeSnapshot(m.Snapshot)
	if err != nil {
		return
	}
	members := MembersOf(m.Snapshot.Region)
	p.snapshots.members = m.Snapshot.Region
	p.snapshots.built = &eraftpb.Snapshot{Data: data, Metadata: &eraftpb.SnapshotMetadata{
		ConfState: &members, Index: m.Snapshot.Manifest.Index, Term: m.Snapshot.Manifest.Term,
	}}
}

// sendSnapshot turns a snapshot message into a task.
func (p *Peer) sendSnapshot(m *raft_serverpb.RaftMessage, out *Output) {
	meta := m.Message.Snapshot.Metadata
	p.snapshots.sending = append(p.snapshots.sending, sentSnapshot{m.ToPeer.Id, m.ToPeer.StoreId, meta.Index})
	out.Tasks = append(out.Tasks, &SendSnapshot{Message: m, Key: snap.Key{Region: p.region.Id, Term: meta.Term, Index: meta.Index}})
}

func (p *Peer) onSnapshotSent(m *SnapshotSent) {
	s := &p.snapshots
	if m.Gone && s.built != nil && s.built.Metadata.Index == m.Index {
		s.built, s.members = nil, nil
	}
	for i, sent := range s.sending {
		if sent.to == m.To && sent.index == m.Index {
			s.sending = append(s.sending[:i], s.sending[i+1:]...)
			p.raft.ReportSnapshot(m.To, m.Err == nil)
			return
		}
	}
}

// reviewSending cancels snapshots whose follower has caught up or left.
func (p *Peer) reviewSending(out *Output) {
	if len(p.snapshots.sending) == 0 || p.stranded() {
		return
	}
	awaited := map[uint64]uint64{} // peer to the index of the snapshot it waits for
	for _, m := range p.raft.Status().Progress {
		awaited[m.ID] = m.PendingSnapshot
	}
	kept := p.snapshots.sending[:0]
	for _, sent := range p.snapshots.sending {
		if awaited[sent.to] == sent.index {
			kept = append(kept, sent)
			continue
		}
		out.Tasks = append(out.Tasks, &CancelSnapshot{p.region.Id, sent.store, sent.index})
	}
	p.snapshots.sending = kept
}

// endSending cancels all outgoing snapshots and forgets the built one.
func (p *Peer) endSending(out *Output) {
	for _, sent := range p.snapshots.sending {
		out.Tasks = append(out.Tasks, &CancelSnapshot{p.region.Id, sent.store, sent.index})
	}
	p.snapshots.sending, p.snapshots.built, p.snapshots.members, p.snapshots.wanted = nil, nil, nil, false
}

// onSnapshotMessage receives a snapshot whose file has arrived. The store delivers one at
// a time.
func (p *Peer) onSnapshotMessage(m *raft_serverpb.RaftMessage, out *Output) {
	if p.snapshots.arrived != nil {
		panic(errors.Errorf("region %d: a second snapshot arrives before the first is given up", p.region.Id))
	}
	p.snapshots.arrived = &arrivedSnapshot{message: m}
	p.showSnapshot(out)
}

// showSnapshot lets Raft see the snapshot that has arrived, once no split or merge
// depends on the log that it replaces (4).
func (p *Peer) showSnapshot(out *Output) {
	a := p.snapshots.arrived
	if a == nil || a.shown || p.snapshots.install != nil || p.appliedIndex < p.raft.Committed() {
		return
	}
	if p.gc.flushed.Durable() < p.shapedIndex {
		out.Tasks = append(out.Tasks, &WantDurable{})
		return
	}
	a.shown = true
	p.step(a.message, out)
}

// HoldsSnapshot reports whether the peer holds a received snapshot that it has not passed
// to apply. A raft worker that removes such a peer must release the snapshot.
func (p *Peer) HoldsSnapshot() bool {
	i := p.snapshots.install
	return p.snapshots.arrived != nil || i != nil && !i.handed
}

// reshapes reports whether a change goes beyond this region's own state, so that another
// region would miss it if it came undone.
func reshapes(c apply.Change) bool {
	switch c.(type) {
	case *apply.Compacted, *apply.ConfChanged, *apply.Installed, *apply.HashVerified:
		return false
	case *apply.Split, *apply.MergePrepared, *apply.MergeRolledBack, *apply.Merged:
		return true
	}
	return true
}

// settleArrived releases a snapshot that Raft has seen and not accepted.
func (p *Peer) settleArrived(out *Output) {
	if a := p.snapshots.arrived; a != nil && a.shown {
		p.releaseArrived(out)
	}
}

// releaseArrived releases a snapshot that Raft has not taken.
func (p *Peer) releaseArrived(out *Output) {
	if p.snapshots.arrived != nil {
		p.snapshots.arrived = nil
		out.Tasks = append(out.Tasks, &ReleaseSnapshot{Region: p.region.Id})
	}
}

// beginInstall adds the intent and the empty log to the log group (5).
func (p *Peer) beginInstall(rd *raft.Ready, out *Output) {
	decoded, err := apply.DecodeSnapshot(rd.Snapshot)
	if err == nil && decoded.Region.Id != p.region.Id {
		err = errors.Errorf("it is of region %d", decoded.Region.Id)
	}
	if err == nil && p.snapshots.arrived == nil {
		err = errors.New("its file never arrived")
	}
	intent, encodeErr := apply.EncodeIntent(rd.Snapshot)
	if err != nil || encodeErr != nil {
		panic(errors.Errorf("region %d: raft took a snapshot that was not checked: %v, %v", p.region.Id, err, encodeErr))
	}
	p.snapshots.arrived = nil
	p.snapshots.install = &install{snapshot: decoded, number: rd.Number}
	meta := rd.Snapshot.Metadata
	p.origin = region.EpochOf(decoded.Region)
	out.Group.SetState(p.region.Id, IntentMark, intent)
	out.Group.SetState(p.region.Id, OriginMark, EncodeOrigin(p.origin))
	out.Group.Begin(p.region.Id, meta.Index, meta.Term)
	p.lastIndex = meta.Index
	p.proposals.abandon("a snapshot replaced the log that had the write")
	p.replaceView() // before apply touches a row: see raftstore.Store.finishRead
	out.Counters.Installs++
}

// installing reports whether the region's rows are being replaced.
func (s *snapshots) installing() bool { return s.install != nil && s.install.sequence == 0 }

// onPersisted hands the install to apply once its intent is durable (6).
func (p *Peer) onPersisted(number uint64, out *Output) {
	if i := p.snapshots.install; i != nil && !i.handed && i.number <= number {
		i.handed = true
		out.Apply = append(out.Apply, &apply.Install{Region: p.region.Id, Snapshot: i.snapshot})
	}
}

// onInstalled adopts the snapshot's descriptor.
func (p *Peer) onInstalled(c *apply.Installed, sequence uint64, out *Output) {
	p.snapshots.install.sequence = sequence
	p.merge.state = nil // only an open region makes snapshots, which may skip a RollbackMerge
	p.clearDamage(c.Index, out)
	p.gc.onCompacted(c.Index)
	p.replaceRegion(c.Region, out)
}

// forgetIntent ends an install once it is durable in the engine (7).
func (p *Peer) forgetIntent(durable uint64, out *Output) {
	i := p.snapshots.install
	if i == nil || i.sequence == 0 {
		return
	}
	if i.sequence > durable {
		out.Tasks = append(out.Tasks, &WantDurable{})
		return
	}
	p.snapshots.install = nil
	out.Group.SetState(p.region.Id, IntentMark, nil)
	out.Tasks = append(out.Tasks, &ReleaseSnapshot{Region: p.region.Id})
}
