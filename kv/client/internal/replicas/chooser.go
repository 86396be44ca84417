package replicas

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
)

const (
	avoidFor = 5 * time.Second // a store that has failed a read, and a look-up that has failed
	zoneAge  = time.Minute     // after which a store's zone is looked up again
)

// usualPeers is the length of a list of peers that needs no allocation.
const usualPeers = 8

// Chooser is safe for concurrent use. All exported fields but Zone must be set.
type Chooser struct {
	Env      env.Env
	Zone     string // of the client
	Store    func(ctx context.Context, id uint64) (*metapb.Store, error)
	Patience time.Duration // for one call of Store

	mu     sync.Mutex
	stores map[uint64]store
}

type store struct {
	near         bool      // it is in the client's zone
	lookUpAt     time.Time // when near becomes outdated
	avoidedUntil time.Time
}

// Follower returns a random follower, or the leader if no follower is available.
func (c *Chooser) Follower(r *cache.Region) *metapb.Peer {
	return c.anyOrLeader(r, slices.DeleteFunc(c.Available(make([]*metapb.Peer, 0, usualPeers), r), func(p *metapb.Peer) bool { return p.Id == r.Peer.Id }))
}

// Nearest returns a replica in the client's zone, or the leader if none is available. Within the
// zone it prefers the leader, whose reads cost least.
func (c *Chooser) Nearest(ctx context.Context, r *cache.Region) *metapb.Peer {
	if c.Zone == "" {
		return r.Peer
	}
	near := slices.DeleteFunc(c.Available(make([]*metapb.Peer, 0, usualPeers), r), func(p *metapb.Peer) bool { return !c.near(ctx, p.StoreId) })
	if slices.Contains(near, r.Peer) {
		return r.Peer
	}
	return c.anyOrLeader(r, near)
}

func (c *Chooser) anyOrLeader(r *cache.Region, peers []*metapb.Peer) *metapb.Peer {
	if len(peers) == 0 {
		return r.Peer
	}
	return peers[c.Env.Rand().IntN(len(peers))]
}

// Available appends the replicas whose stores are not avoided. It omits learners, which may still
// be waiting for their data.
func (c *Chooser) Available(peers []*metapb.Peer, r *cache.Region) []*metapb.Peer {
	now := c.Env.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range r.Meta.Peers {
		if p.Role != metapb.PeerRole_Learner && !p.IsWitness && !now.Before(c.stores[p.StoreId].avoidedUntil) {
			peers = append(peers, p)
		}
	}
	return peers
}

// Avoid keeps reads away from a store for a few seconds.
func (c *Chooser) Avoid(id uint64) {
	c.update(id, func(s *store) { s.avoidedUntil = c.Env.Now().Add(avoidFor) })
}

// near reports whether a store is in the client's zone. One caller looks an outdated zone up, and
// the others use the old one meanwhile.
func (c *Chooser) near(ctx context.Context, id uint64) (near bool) {
	now, outdated := c.Env.Now(), false
	c.update(id, func(s *store) {
		if near, outdated = s.near, !now.Before(s.lookUpAt); outdated {
			s.lookUpAt = now.Add(avoidFor)
		}
	})
	if !outdated {
		return near
	}
	ctx, cancel := env.WithTimeout(ctx, c.Env, c.Patience)
	defer cancel()
	meta, err := c.Store(ctx, id)
	if err != nil {
		return near
	}
	near = slices.ContainsFunc(meta.GetLabels(), func(l *metapb.StoreLabel) bool {
		return strings.EqualFold(l.Key, "zone") && strings.EqualFold(l.Value, c.Zone)
	})
	c.update(id, func(s *store) { s.near, s.lookUpAt = near, now.Add(zoneAge) })
	return near
}

func (c *Chooser) update(id uint64, change func(*store)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stores == nil {
		c.stores = map[uint64]store{}
	}
	s := c.stores[id]
	change(&s)
	c.stores[id] = s
}
