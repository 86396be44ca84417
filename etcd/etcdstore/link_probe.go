package etcdstore

import (
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
)

// linkProbe measures the round trip of a link, including its queues. A link that is too slow for its
// load is never silent, but holds up renewals of which the sequencer knows nothing.
type linkProbe struct {
	mu      sync.Mutex
	sent    time.Time
	pending bool
	took    time.Duration // the last one that has come back
}

// measure returns the latest round trip, or that in progress if it is longer. It also begins the next.
func (p *linkProbe) measure(l *peerlink.Link) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.pending {
		return max(p.took, time.Since(p.sent))
	}

	// All keyspaces share the link, and so its probes.
	if time.Since(p.sent) >= expiryTick/2 {
		p.sent, p.pending = time.Now(), true
		l.Send(&sequencerpb.Response{Kind: &sequencerpb.Response_Probe{}})
	}
	return p.took
}

func (p *linkProbe) noteEcho() {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.pending {
		p.took, p.pending = time.Since(p.sent), false
	}
}

// probeLinks lets leases last longer while the link of a subscriber is slow.
func (s *Store) probeLinks() {
	for _, sub := range s.listSubscribers() {
		if sub, isRemote := sub.(*remoteSubscriber); isRemote {
			s.expiry.noteWait(sub.link.probe.measure(sub.link.Link))
		}
	}
}
