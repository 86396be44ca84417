package peer

import (
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/internal/packed"
)

var (
	peerPacker = packed.For[Peer]()
	nodePacker = packed.For[raft.Node]()
)

// Packed is a hibernating peer in a quarter of its memory.
type Packed struct {
	peer packed.Value[Peer]
	node packed.Value[raft.Node]
}

// Pack returns the peer in its packed form; p must not be used afterwards. It returns nil, without
// any effect, if the peer's Raft is not a raft.Node.
func (p *Peer) Pack() *Packed {
	node, native := p.raft.(*raft.Node)
	if !native {
		return nil
	}
	p.raft, p.storage.Peer = nil, nil
	return &Packed{peerPacker.Pack(p), nodePacker.Pack(node)}
}

// Unpack returns the peer as it was. It must be called only once.
func (k *Packed) Unpack() *Peer {
	p := peerPacker.Unpack(k.peer)
	p.raft, p.storage.Peer = nodePacker.Unpack(k.node), p
	return p
}
