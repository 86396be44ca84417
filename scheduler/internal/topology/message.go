package topology

import (
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Message is a topologypb.WatchResponse that is not encoded yet.
type Message struct {
	Revision uint64
	Snapshot bool

	changes []*change
}

// size returns about that of the encoded changes.
func (m *Message) size() (bytes int) {
	for _, c := range m.changes {
		bytes += c.size
	}
	return bytes
}

// Proto returns the message in protobuf. Encoded messages merge when they are joined, so each
// change is kept as a response that has only that change.
func (m *Message) Proto() ([]byte, error) {
	data, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, 0, overhead+m.size()), &topologypb.WatchResponse{Revision: m.Revision, Snapshot: m.Snapshot})
	if err != nil {
		return nil, err
	}
	for _, c := range m.changes {
		part, err := c.proto.get(c.encodeProto)
		if err != nil {
			return nil, err
		}
		data = append(data, part...)
	}
	return data, nil
}

func (c *change) encodeProto() ([]byte, error) {
	x := &topologypb.Change{Revision: c.revision, Kind: c.kind, Id: c.id, Removed: c.removed, Store: c.store}
	if c.region != nil {
		x.Region = wireRegion(c.region)
	}
	if c.document != nil {
		text, err := c.document()
		if err != nil {
			return nil, err
		}
		x.Json = string(text)
	}
	return proto.Marshal(&topologypb.WatchResponse{Changes: []*topologypb.Change{x}})
}

func wireRegion(r *cluster.Region) *topologypb.Region {
	x := &topologypb.Region{Meta: r.Meta, Leader: r.Leader}
	for _, d := range r.DownPeers {
		x.DownPeerIds = append(x.DownPeerIds, d.Peer.GetId())
	}
	for _, p := range r.PendingPeers {
		x.PendingPeerIds = append(x.PendingPeerIds, p.Id)
	}
	return x
}
