package connections

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
)

// addressAge is the minimum age of a cached address before a failure triggers a new look-up.
const addressAge = time.Second

// Pool caches the connections to stores. It is safe for concurrent use. All exported fields must be set.
type Pool struct {
	Client    context.Context // ends with the client
	ErrClosed error           // for calls on a closed connection
	Locator   driver.Locator
	Regions   *cache.Cache

	// As in client.Options.
	ClusterID         uint64
	Connections       int
	DialOptions       []grpc.DialOption
	Patience, Silence time.Duration
	Env               env.Env
	Logger            *slog.Logger

	retiring sync.WaitGroup // connections to addresses that were replaced

	mu     sync.RWMutex
	byID   map[uint64]*known
	closed bool
}

type known struct {
	store  *Store
	asked  time.Time // when the address was last resolved
	asking bool
}

// Get returns the connections to a store.
func (p *Pool) Get(ctx context.Context, id uint64) (*Store, error) {
	if known := p.Cached(id); known != nil {
		return known, nil
	}
	return p.Resolve(ctx, id)
}

// Cached returns nil if the store's address has not been looked up.
func (p *Pool) Cached(id uint64) *Store {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if k, ok := p.byID[id]; ok {
		return k.store
	}
	return nil
}

// Refresh resolves the address again after the store was unreachable. It skips addresses younger
// than addressAge.
func (p *Pool) Refresh(ctx context.Context, id uint64) { p.refresh(ctx, id, false) }

// Reconnect is like Refresh after another store has responded. It connects again even if the address
// is the same, because a host name may have had an outdated DNS record.
func (p *Pool) Reconnect(ctx context.Context, id uint64) { p.refresh(ctx, id, true) }

func (p *Pool) refresh(ctx context.Context, id uint64, reconnect bool) {
	p.mu.Lock()
	k, ok := p.byID[id]
	ask := ok && !k.asking && p.Env.Now().Sub(k.asked) > addressAge
	if ask {
		k.asking = true
	}
	p.mu.Unlock()
	if ask {
		_, err := p.resolve(ctx, id, reconnect)
		if err != nil { // the old address stays; the next failure asks again
			p.Logger.Debug("store cannot be resolved", "store", id, "err", err)
		}
		p.mu.Lock()
		if k, ok := p.byID[id]; ok {
			k.asking = false
		}
		p.mu.Unlock()
	}
}

// Update resolves the address of a known store again if the watch reports another. The report itself
// may be older than the last look-up, and closing a good connection would fail its writes.
func (p *Pool) Update(ctx context.Context, meta *metapb.Store) {
	p.mu.RLock()
	k, ok := p.byID[meta.Id]
	p.mu.RUnlock()
	if !ok || meta.Address == "" || meta.Address == k.store.Addr {
		return
	}
	if _, err := p.Resolve(ctx, meta.Id); err != nil { // the next failure asks again
		p.Logger.Debug("store cannot be resolved", "store", meta.Id, "err", err)
	}
}

// Resolve asks the scheduler for the address and connects if the address is new.
func (p *Pool) Resolve(ctx context.Context, id uint64) (*Store, error) {
	return p.resolve(ctx, id, false)
}

func (p *Pool) resolve(ctx context.Context, id uint64, reconnect bool) (*Store, error) {
	meta, err := p.Locator.Store(ctx, id)
	if err != nil {
		return nil, errors.WithMessagef(err, "store %d: no address", id)
	}
	if meta.GetAddress() == "" {
		return nil, errors.Errorf("store %d: the scheduler does not know its address", id)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, p.ErrClosed
	}
	k, ok := p.byID[id]
	if ok && k.store.Addr == meta.Address && !reconnect {
		k.asked = p.Env.Now()
		return k.store, nil
	}
	fresh, err := p.dial(id, meta.Address)
	if err != nil {
		return nil, err
	}
	if ok {
		p.retire(k.store)
	}
	if p.byID == nil {
		p.byID = make(map[uint64]*known)
	}
	p.byID[id] = &known{store: fresh, asked: p.Env.Now()}
	return fresh, nil
}

// retire closes the connections to a store's former address after Silence. A process may still
// answer there, and closing at once would leave the outcome of the writes in flight unknown.
func (p *Pool) retire(old *Store) {
	p.retiring.Go(func() {
		_ = env.Real().Sleep(p.Client, p.Silence) // or until the client closes
		old.close(p.ErrClosed)
	})
}

// Close closes all connections.
func (p *Pool) Close() {
	defer p.retiring.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, k := range p.byID {
		k.store.close(p.ErrClosed)
	}
	clear(p.byID)
}
