package peer

import "github.com/pingcap/kvproto/pkg/metapb"

// maxContacts is the length of a full List.
const maxContacts = 16

// contactList remembers the senders that a peer's descriptor does not list, because their
// descriptor is newer, so that the peer can answer them. The zero value is empty.
type contactList []*metapb.Peer

// Find returns the sender with a peer id, or nil.
func (l contactList) Find(id uint64) *metapb.Peer {
	for _, p := range l {
		if p.Id == id {
			return p
		}
	}
	return nil
}

// Add records a sender, unless it is known. A full list forgets its oldest one.
func (l *contactList) Add(from *metapb.Peer) {
	if l.Find(from.Id) != nil {
		return
	}
	if len(*l) >= maxContacts {
		*l = (*l)[1:]
	}
	*l = append(*l, from)
}
