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

// How a region goes to a replica that the log cannot help any more.
//
// On the leader:
//  1. Raft asks storage for a snapshot and is told to ask again. Output asks apply
//     for a view, and whoever gets it builds a file (SnapshotBuilt).
//  2. Raft asks again, when it next hears from the follower, and gets the message.
//     Output passes it on as SendSnapshot, beside the ordinary messages.
//  3. SnapshotSent tells Raft what became of it, in every case.
//
// On the follower, where the message arrives only after its file has:
//  4. It waits until all that is known to be committed here is applied, and what
//     changed the shape of the region is durable in the engine: from 5 on the log that
//     could repeat it is gone.
//  5. Raft takes it. One log group has the intent, the empty log and the hard state.
//     From here on the snapshot is this replica's past, whatever happens.
//  6. When that is durable, apply installs it; until Installed this peer's data is
//     neither old nor new, and its applied index stays where it was.
//  7. When the engine has it durable the intent goes, and the file.

// IntentMark is the region's mark in the log store that says which snapshot is
// being installed: an apply.EncodeIntent value.
const IntentMark byte = 2

// snapshots are those that this peer sends and the one that it installs.
type snapshots struct {
	offered bool // this store can build them

	wanted   bool              // Raft has asked in vain
	building bool              // one is on its way to SnapshotBuilt
	built    *eraftpb.Snapshot // the newest, while this peer leads
	members  *metapb.Region    // the descriptor in it
	version  uint64            // of the region's epoch now
	sending  []sentSnapshot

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
	number   uint64 // of the Ready that said so
	handed   bool   // to apply
	sequence uint64 // of the batch that completed it; 0 before
}

// SnapshotBuilt ends a build. A failed one is asked for again if need be.
type SnapshotBuilt struct {
	Snapshot apply.Snapshot
	Err      error
}

// SnapshotSent says what became of a snapshot that was to be sent.
type SnapshotSent struct {
	To, Index uint64
	Err       error
	Gone      bool // there is no such file any more, or it is damaged
}

// InstallFailed: the file of a snapshot that has replaced the log cannot be read.
type InstallFailed struct{ Err error }

func (*SnapshotBuilt) peerMsg() {}
func (*SnapshotSent) peerMsg()  {}
func (*InstallFailed) peerMsg() {}

// SendSnapshot passes a snapshot message on. It is answered with SnapshotSent.
type SendSnapshot struct {
	Message *raft_serverpb.RaftMessage
	Key     snap.Key
}

// CancelSnapshot ends the sending of a snapshot to a store, or keeps it from
// beginning: the replica there does not need it.
type CancelSnapshot struct{ Region, Store, Index uint64 }

// ReleaseSnapshot gives up the received snapshot of a region: it was not taken, or
// is installed for good.
type ReleaseSnapshot struct{ Region uint64 }

func (*SendSnapshot) peerTask()    {}
func (*CancelSnapshot) peerTask()  {}
func (*ReleaseSnapshot) peerTask() {}

// give is the snapshot for a member. One that was built for somebody else serves
// as well, if the receiver is a member in it, since it could not know itself
// otherwise, and if the region has kept its shape: the receiver may have what it lost
// since, and would refuse the older shape for ever.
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
	if m.Err != nil || !p.leads() || p.damaged != "" {
		return
	}
	data, err := apply.EncodeSnapshot(m.Snapshot)
	if err != nil {
		return
	}
	members := membersOf(m.Snapshot.Region)
	p.snapshots.members = m.Snapshot.Region
	p.snapshots.built = &eraftpb.Snapshot{Data: data, Metadata: &eraftpb.SnapshotMetadata{
		ConfState: &members, Index: m.Snapshot.Manifest.Index, Term: m.Snapshot.Manifest.Term,
	}}
}

// sendSnapshot takes a snapshot out of the way of the other messages.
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

// reviewSending cancels what no follower waits for any more: it caught up by the
// log, or has left.
func (p *Peer) reviewSending(out *Output) {
	if len(p.snapshots.sending) == 0 {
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

// endSending gives up what only a leader has.
func (p *Peer) endSending(out *Output) {
	for _, sent := range p.snapshots.sending {
		out.Tasks = append(out.Tasks, &CancelSnapshot{p.region.Id, sent.store, sent.index})
	}
	p.snapshots.sending, p.snapshots.built, p.snapshots.members, p.snapshots.wanted = nil, nil, nil, false
}

// onSnapshotMessage takes a snapshot in whose file is here. The store passes on
// one at a time.
func (p *Peer) onSnapshotMessage(m *raft_serverpb.RaftMessage, out *Output) {
	if p.snapshots.arrived != nil {
		panic(errors.Errorf("region %d: a second snapshot arrives before the first is given up", p.region.Id))
	}
	p.snapshots.arrived = &arrivedSnapshot{message: m}
	p.showSnapshot(out)
}

// showSnapshot lets Raft see the snapshot that has arrived, once nothing but data
// would be lost with the log (4).
func (p *Peer) showSnapshot(out *Output) {
	a := p.snapshots.arrived
	if a == nil || a.shown || p.snapshots.install != nil || p.appliedIndex < p.raft.Committed() {
		return
	}
	if p.gc.durable < p.shapedIndex {
		out.Tasks = append(out.Tasks, &WantDurable{})
		return
	}
	a.shown = true
	p.step(a.message, out)
}

// HoldsSnapshot says whether a file waits for this peer and for nobody else.
func (p *Peer) HoldsSnapshot() bool {
	i := p.snapshots.install
	return p.snapshots.arrived != nil || i != nil && !i.handed
}

// reshapes says whether a change goes beyond this region's own state, so that
// another region would miss it if it came undone.
func reshapes(c apply.Change) bool {
	switch c.(type) {
	case *apply.Compacted, *apply.ConfChanged, *apply.Installed, *apply.HashVerified:
		return false
	case *apply.Split, *apply.MergePrepared, *apply.MergeRolledBack, *apply.Merged:
		return true
	}
	return true
}

// settleArrived gives up the snapshot that Raft was shown and did not take.
func (p *Peer) settleArrived(out *Output) {
	if a := p.snapshots.arrived; a != nil && a.shown {
		p.releaseArrived(out)
	}
}

// releaseArrived gives up a snapshot that Raft has not taken.
func (p *Peer) releaseArrived(out *Output) {
	if p.snapshots.arrived != nil {
		p.snapshots.arrived = nil
		out.Tasks = append(out.Tasks, &ReleaseSnapshot{Region: p.region.Id})
	}
}

// beginInstall adds to the log group that this snapshot is the region's past (5).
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

// installing says that the rows of this region are neither old nor new.
func (s *snapshots) installing() bool { return s.install != nil && s.install.sequence == 0 }

// onPersisted hands the install to apply once its intent is durable (6).
func (p *Peer) onPersisted(number uint64, out *Output) {
	if i := p.snapshots.install; i != nil && !i.handed && i.number <= number {
		i.handed = true
		out.Apply = append(out.Apply, &apply.Install{Region: p.region.Id, Snapshot: i.snapshot})
	}
}

// onInstalled follows the region into its new shape.
func (p *Peer) onInstalled(c *apply.Installed, sequence uint64, out *Output) {
	p.snapshots.install.sequence = sequence
	p.clearDamage(c.Index, out)
	p.gc.onCompacted(c.Index)
	p.replaceRegion(c.Region, out)
}

// forgetIntent ends an install that the engine would bring back after a crash (7).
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

// MembersOf is the Raft configuration that a descriptor describes.
func MembersOf(r *metapb.Region) eraftpb.ConfState { return membersOf(r) }
