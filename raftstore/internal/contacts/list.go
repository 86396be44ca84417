package contacts

import "github.com/pingcap/kvproto/pkg/metapb"

// most is the length of a full List.
const most = 16

// List holds the latest senders. The zero value is empty.
type List []*metapb.Peer

// Find returns the sender with a peer id, or nil.
func (l List) Find(id uint64) *metapb.Peer {
	for _, p := range l {
		if p.Id == id {
			return p
		}
	}
	return nil
}

// Add records a sender, unless it is known. A full list forgets its oldest one.
func (l *List) Add(from *metapb.Peer) {
	if l.Find(from.Id) != nil {
		return
	}
	if len(*l) >= most {
		*l = (*l)[1:]
	}
	*l = append(*l, from)
}
