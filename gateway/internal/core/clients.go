package core

import (
	"slices"
	"sync"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/driver"
)

const (
	maxClients = 512

	// Clients beyond this number do not watch the topology, which would multiply the scheduler's
	// messages. They learn of a change from the first request that fails.
	watchingClients = 16
)

// clientKey selects a client. A store knows one caller for each stream, and a client has one keyspace.
type clientKey struct {
	cluster  uint64
	who      caller.Identity
	keyspace string
	id       uint32 // a dropped keyspace's name may be given to another
}

type pooled struct {
	kv    *client.Client
	calls int    // in progress
	place share  // held during these calls
	used  uint64 // the value of clients.uses at its last use

	rawHalf, txnHalf halfCheck // of a keyspace that has both
}

// clients keeps the most recently used clients open.
type clients struct {
	locator driver.Locator
	options client.Options
	busy    *resource     // has a place for each client with a call in progress
	opened  chan struct{} // signals a new client; capacity 1

	mu      sync.Mutex
	open    map[clientKey]*pooled      // nil after close
	noted   map[caller.Identity]uint64 // callers without a client, and the value of uses at their last call
	uses    uint64
	closing sync.WaitGroup
}

func (cs *clients) acquire(key clientKey) (*pooled, error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.open == nil {
		return nil, errStopping
	}

	p := cs.open[key]
	if p == nil {
		p = &pooled{place: cs.busy.shareFor(key.who.User())}
	}
	if err := p.place.take(); err != nil {
		return nil, err
	}
	if p.kv == nil {
		cs.add(key, p)
	}

	cs.uses++
	p.calls++
	p.used = cs.uses
	return p, nil
}

// add opens the client of p. REQUIRES: p has its place, so that not all other clients are busy.
func (cs *clients) add(key clientKey, p *pooled) {
	if int64(len(cs.open)) >= cs.busy.Size() {
		cs.evict()
	}

	o := cs.options
	o.Keyspace, o.NoWatch = key.keyspace, len(cs.open) >= watchingClients
	o.ClusterID = key.cluster
	o.RawOnly = true // a raw batch must not turn into transactions when a new cluster gets its kind
	if key.who != (caller.Identity{}) {
		o.DialOptions = append(slices.Clip(o.DialOptions), caller.Forward(key.who))
	}
	p.kv, cs.open[key] = client.New(cs.locator, o), p
	cs.announce()
}

func (cs *clients) announce() {
	select {
	case cs.opened <- struct{}{}:
	default:
	}
}

func (cs *clients) release(p *pooled) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	p.calls--
	if p.calls == 0 {
		p.place.Release()
	}
}

// evict closes the idle client whose last use is the earliest. REQUIRES: there is one.
func (cs *clients) evict() {
	var oldest *pooled
	var oldestKey clientKey
	for key, p := range cs.open {
		if p.calls == 0 && (oldest == nil || p.used < oldest.used) {
			oldest, oldestKey = p, key
		}
	}
	delete(cs.open, oldestKey)
	cs.closing.Go(oldest.kv.Close)
}

func (cs *clients) close() {
	cs.mu.Lock()
	for _, p := range cs.open {
		cs.closing.Go(p.kv.Close)
	}
	cs.open = nil
	cs.mu.Unlock()
	cs.closing.Wait()
}
