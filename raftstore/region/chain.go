package region

// Chain orders writes that are submitted to one region, in one term and for one epoch, without waiting
// for each other. The leader rejects a write of the chain with StaleCommand unless the write before it
// has a place in the log. So the writes that are applied are the first of the chain, without a gap.
//
// Applying needs no such check. A later leader keeps a beginning of the log, and an epoch that is
// outdated for one write is outdated for the following writes too.
//
// The zero value is an empty chain. Only the region's leader uses the field.
type Chain struct {
	Placed uint64 // the number of the last write that has a place in the log
}

// Link is the place of a write in a Chain. The zero value belongs to a write that depends on no other.
type Link struct {
	Chain  *Chain
	Number uint64 // from 1
}

// IsNext reports whether the write before this one has a place in the log, or is not needed.
func (l Link) IsNext() bool { return l.Chain == nil || l.Number == l.Chain.Placed+1 }

// Follows reports whether l comes directly after another link.
func (l Link) Follows(other Link) bool { return l.Chain == other.Chain && l.Number == other.Number+1 }

// Place records that the write has got a place in the log.
func (l Link) Place() {
	if l.Chain != nil {
		l.Chain.Placed = l.Number
	}
}
