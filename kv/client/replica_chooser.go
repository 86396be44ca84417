package client

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
)

const (
	avoidFor   = 5 * time.Second       // a store that has failed a read, and a look-up that has failed
	zoneAge    = time.Minute           // after which a store's zone is looked up again
	keepChoice = 20 * time.Millisecond // among equally good replicas
)

// usualPeers is the length of a list of peers that needs no allocation.
const usualPeers = 8

// replicaChooser chooses the replicas that a read is sent to. It knows the zones of the stores, and
// which stores have failed a read recently. It never changes the cache of regions.
//
// It is safe for concurrent use. All exported fields but Zone must be set.
type replicaChooser struct {
	Env      env.Env
	Zone     string // of the client
	Store    func(ctx context.Context, id uint64) (*metapb.Store, error)
	Patience time.Duration // for one call of Store

	mu      sync.Mutex
	stores  map[uint64]replicaStore
	drawn   int
	drawnAt time.Time
}

type replicaStore struct {
	near         bool      // it is in the client's zone
	lookUpAt     time.Time // when near becomes outdated
	avoidedUntil time.Time // Follower and Nearest omit it until then
	failedUntil  time.Time // and Responding until then
}

// Follower returns a random follower, or the leader if no follower is available.
func (c *replicaChooser) Follower(r *cache.Region) *metapb.Peer {
	return c.anyOrLeader(r, slices.DeleteFunc(c.available(make([]*metapb.Peer, 0, usualPeers), r), func(p *metapb.Peer) bool { return p.Id == r.Peer.Id }))
}

// Nearest returns a replica in the client's zone, or the leader if none is available. Within the
// zone it prefers the leader, whose reads cost least.
func (c *replicaChooser) Nearest(ctx context.Context, r *cache.Region) *metapb.Peer {
	if c.Zone == "" {
		return r.Peer
	}
	near := slices.DeleteFunc(c.available(make([]*metapb.Peer, 0, usualPeers), r), func(p *metapb.Peer) bool { return !c.near(ctx, p.StoreId) })
	if slices.Contains(near, r.Peer) {
		return r.Peer
	}
	return c.anyOrLeader(r, near)
}

func (c *replicaChooser) anyOrLeader(r *cache.Region, peers []*metapb.Peer) *metapb.Peer {
	if len(peers) == 0 {
		return r.Peer
	}
	// The order begins after the leader's store and wraps around, so different leaders get different followers.
	slices.SortFunc(peers, func(a, b *metapb.Peer) int { return cmp.Compare(a.StoreId-r.Peer.StoreId, b.StoreId-r.Peer.StoreId) })
	return peers[c.draw()%len(peers)]
}

// draw returns a random number that stays the same for keepChoice. Concurrent reads of one leader's regions
// then go to the same follower, which asks the leader about all of them in one message.
func (c *replicaChooser) draw() int {
	now := c.Env.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.drawnAt).Abs() >= keepChoice {
		c.drawn, c.drawnAt = c.Env.Rand().IntN(math.MaxInt32), now
	}
	return c.drawn
}

// Responding returns the replicas whose stores have not failed lately.
func (c *replicaChooser) Responding(r *cache.Region) []*metapb.Peer {
	return c.appendPeers(nil, r, func(s replicaStore) time.Time { return s.failedUntil })
}

// available appends the replicas whose stores have neither failed nor rejected a read lately.
func (c *replicaChooser) available(peers []*metapb.Peer, r *cache.Region) []*metapb.Peer {
	return c.appendPeers(peers, r, func(s replicaStore) time.Time { return s.avoidedUntil })
}

// appendPeers omits learners, which may still be waiting for their data.
func (c *replicaChooser) appendPeers(peers []*metapb.Peer, r *cache.Region, omitUntil func(replicaStore) time.Time) []*metapb.Peer {
	now := c.Env.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range r.Meta.Peers {
		if p.Role != metapb.PeerRole_Learner && !p.IsWitness && !now.Before(omitUntil(c.stores[p.StoreId])) {
			peers = append(peers, p)
		}
	}
	return peers
}

// Rejected keeps Follower and Nearest from choosing a store for a few seconds. A store that rejects
// follower reads because their leader is gone can still serve stale reads.
func (c *replicaChooser) Rejected(id uint64) {
	c.update(id, func(s *replicaStore) { s.avoidedUntil = c.Env.Now().Add(avoidFor) })
}

// Failed keeps all reads away from a store that has not responded, for a few seconds.
func (c *replicaChooser) Failed(id uint64) {
	c.Rejected(id)
	c.update(id, func(s *replicaStore) { s.failedUntil = s.avoidedUntil })
}

// near reports whether a store is in the client's zone. One caller looks an outdated zone up, and
// the others use the old one meanwhile.
func (c *replicaChooser) near(ctx context.Context, id uint64) (near bool) {
	now, outdated := c.Env.Now(), false
	c.update(id, func(s *replicaStore) {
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
	c.update(id, func(s *replicaStore) { s.near, s.lookUpAt = near, now.Add(zoneAge) })
	return near
}

func (c *replicaChooser) update(id uint64, change func(*replicaStore)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stores == nil {
		c.stores = map[uint64]replicaStore{}
	}
	s := c.stores[id]
	change(&s)
	c.stores[id] = s
}
