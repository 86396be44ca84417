package lab9

import (
	"cmp"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/solutions/lab2"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// Peer is this store's member of one region's Raft group. All of its methods run on the raft worker.
//
//lab:given
type Peer struct {
	store        *Store
	id, regionID uint64
	raft         peer.Raft

	// These two follow the applier's results.
	region  *metapb.Region // the descriptor; nil while the peer is uninitialized
	applied uint64

	ticks   int                     // since the peer's start
	senders map[uint64]*metapb.Peer // by id: the peers that it has heard from

	proposals     proposals
	snapshots     snapshots
	lastHeartbeat lastHeartbeat
}

// log returns the peer's durable log.
//
//lab:given
func (p *Peer) log() machine.Log { return p.store.Logs.Read(p.id) }

// leads reports whether the peer believes that it is the leader.
//
//lab:given
func (p *Peer) leads() bool { return p.raft.Status().Role == raft.Leader }

// member returns the peer with an id, or nil if this peer does not know its store.
//
//lab:given
func (p *Peer) member(id uint64) *metapb.Peer {
	if p.region == nil {
		return p.senders[id]
	}
	return cmp.Or(region.PeerByID(p.region, id), p.senders[id])
}

// send addresses messages of Raft, and passes them to the network.
//
//lab:given
func (p *Peer) send(messages []*eraftpb.Message) {
	from := &metapb.Peer{Id: p.id, StoreId: p.store.StoreID}
	for _, body := range messages {
		m := &machine.Message{Region: p.regionID, From: from, To: p.member(body.To), Epoch: region.EpochOf(p.region), Raft: body}
		switch {
		case m.To == nil: // it was removed a moment ago
		case body.MsgType == eraftpb.MessageType_MsgSnapshot:
			p.sendSnapshot(m)
		default:
			p.store.Network.Send(m)
		}
	}
}

// NewRaft chooses the Raft of this store: yours, which is lab2.New, or the product's, which is
// raft.New. Both earn the same points. Peers do not call it directly, but through Store.NewRaft.
//
//lab:gap 9a.1 standalone return raft.New(cfg, s)
func NewRaft(cfg raft.Config, s raft.Storage) (peer.Raft, error) {
	return lab2.New(cfg, s)
}

// startRaft returns the peer's Raft node, made by Store.NewRaft from the store's settings and a
// storage. The node must not deliver an entry that the engine already has, also after a restart.
//
//lab:gap 9a.1
func (p *Peer) startRaft() (peer.Raft, error) {
	cfg := p.store.Config.Raft
	cfg.ID, cfg.Applied = p.id, p.applied
	return p.store.NewRaft(cfg, storage{p})
}

// step passes a message to Raft. An error of Raft means only that it has rejected the message.
//
// Later steps keep two kinds of message from Raft: those of a removed peer (9c.4), and snapshots
// whose range is not free (9d.5).
//
//lab:gap 9a.1
func (p *Peer) step(m *machine.Message) {
	if p.fromRemovedPeer(m) {
		return
	}
	if m.Raft.MsgType == eraftpb.MessageType_MsgSnapshot && !p.store.rangeIsFree(machine.DataOf(m.Raft.Snapshot).Region) {
		return
	}
	_ = p.raft.Step(m.Raft)
}

// handleReady carries out a Ready. When it returns:
//
//   - The log has the Ready's hard state, snapshot and entries, from one write. That holds also for
//     a hard state without MustSync, so that a restart never finds more applied than committed.
//   - Raft knows which of its Readys are durable.
//   - All messages are sent, and none of MessagesAfterSync has left before that write.
//   - The applier has an applyTask for the snapshot and the committed entries, if there are any.
//
//lab:gap 9a.1
func (p *Peer) handleReady(rd raft.Ready) {
	s := p.store
	p.send(rd.Messages)
	if rd.MustSync || rd.HardState != nil {
		s.Logs.Write(p.id, machine.LogWrite{HardState: rd.HardState, Snapshot: rd.Snapshot, Entries: rd.Entries})
	}
	p.send(rd.MessagesAfterSync)
	if rd.MustSync {
		p.raft.Persisted(rd.Number)
	}
	if rd.Snapshot != nil || len(rd.Committed) > 0 {
		task := applyTask{regionID: p.regionID, peerID: p.id, snapshot: rd.Snapshot, entries: rd.Committed}
		s.schedule(machine.Applier, func() { s.apply(task) })
	}
}
