package etcdstore

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
)

const (
	// These limit the messages of a link. A gateway commits a larger request by itself, since it
	// would delay the renewals behind it. So the sequencer's own limits of requests do not matter.
	maxRequestMessage  = 4 << 20
	maxResponseMessage = 2 * maxWriteBytes

	// maxSubscriptions is above the number of Stores that one gateway has open.
	maxSubscriptions = 1024

	drainTick = 5 * time.Millisecond
)

// PeerOptions configure Peers. All are required.
type PeerOptions struct {
	Addr string // at which other gateways dial this one

	// Dial returns a connection whose other end is passed to Peers.Serve.
	Dial func(ctx context.Context, addr string) (io.ReadWriteCloser, error)

	// Admit accounts for a forwarded request. It returns nil instead of waiting for memory.
	Admit func(keyspace string, requestBytes int) Admission
}

// Admission is the memory of a forwarded call.
type Admission interface {
	TryHold(total int) bool // for the bytes that the call has read so far
	End()
}

// Peers connects the Stores of one gateway with those of the others. All keyspaces share one link
// to each sequencer.
type Peers struct {
	o PeerOptions

	mu          sync.Mutex
	stores      map[int64]*Store
	outgoing    map[string]*outgoingLink // by address
	incoming    map[*incomingLink]bool
	lastSilence time.Time // when an incoming link last ended with peerlink.ErrSilent
}

// NewPeers returns a gateway's Peers. Its outgoing links end with their Stores.
func NewPeers(o PeerOptions) *Peers {
	return &Peers{
		o: o, stores: make(map[int64]*Store),
		outgoing: make(map[string]*outgoingLink), incoming: make(map[*incomingLink]bool),
	}
}

// register lets other gateways subscribe to a Store.
func (p *Peers) register(s *Store) (unregister func()) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.stores[s.id] = s
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.stores, s.id)
	}
}

func (p *Peers) store(id int64) *Store {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stores[id]
}

// Serve serves another gateway until ctx or the connection ends. That gateway may read and write
// all keyspaces, so the caller must have checked its identity.
func (p *Peers) Serve(ctx context.Context, conn io.ReadWriteCloser) {
	l := &incomingLink{Link: peerlink.New(ctx), peers: p, subscribers: make(map[uint64]*subscriber)}
	p.mu.Lock()
	p.incoming[l] = true
	p.mu.Unlock()

	err := l.serve(conn)

	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.incoming, l)
	if errors.Is(err, peerlink.ErrSilent) {
		p.lastSilence = time.Now()
	}
}

// mayMissRenewals reports whether another gateway may have renewals that it can neither forward, nor
// has had the time to write by itself.
func (p *Peers) mayMissRenewals() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	for l := range p.incoming {
		if l.Overdue() {
			return true
		}
	}
	return time.Since(p.lastSilence) < takeoverAllowance
}

// Leave resigns in all keyspaces. It returns when ctx ends, or when the other gateways have closed
// their links, which they do once they have the results of all their calls.
func (p *Peers) Leave(ctx context.Context) {
	p.mu.Lock()
	stores := slices.Collect(maps.Values(p.stores))
	p.mu.Unlock()

	for _, s := range stores {
		s.Resign()
	}

	needed := func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(p.incoming) > 0 || slices.ContainsFunc(stores, (*Store).isSequencer)
	}
	for needed() && ctx.Err() == nil {
		time.Sleep(drainTick)
	}
}
