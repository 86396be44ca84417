package client

import (
	"context"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
)

// addressAge is the minimum age of a cached address before a failure triggers a new look-up.
const addressAge = time.Second

// stores caches the connections to stores.
type stores struct {
	client   *Client
	retiring sync.WaitGroup // connections to addresses that were replaced

	mu     sync.RWMutex
	byID   map[uint64]*known
	closed bool
}

type known struct {
	store  *store
	asked  time.Time // when the address was last resolved
	asking bool
}

func newStores(c *Client) *stores { return &stores{client: c, byID: make(map[uint64]*known)} }

func (s *stores) get(ctx context.Context, id uint64) (*store, error) {
	if known := s.cached(id); known != nil {
		return known, nil
	}
	return s.resolve(ctx, id)
}

// cached returns nil if the store's address has not been looked up.
func (s *stores) cached(id uint64) *store {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if k, ok := s.byID[id]; ok {
		return k.store
	}
	return nil
}

// refresh resolves the address again after the store was unreachable or had another id. It
// skips addresses younger than addressAge.
func (s *stores) refresh(ctx context.Context, id uint64) {
	s.mu.Lock()
	k, ok := s.byID[id]
	ask := ok && !k.asking && s.client.options.Env.Now().Sub(k.asked) > addressAge
	if ask {
		k.asking = true
	}
	s.mu.Unlock()
	if ask {
		_, err := s.resolve(ctx, id)
		if err != nil { // the old address stays; the next failure asks again
			s.client.options.Logger.Debug("store cannot be resolved", "store", id, "err", err)
		}
		s.mu.Lock()
		if k, ok := s.byID[id]; ok {
			k.asking = false
		}
		s.mu.Unlock()
	}
}

// update resolves the address of a known store again if the watch reports another. The report itself
// may be older than the last look-up, and closing a good connection would fail its writes.
func (s *stores) update(ctx context.Context, meta *metapb.Store) {
	s.mu.RLock()
	k, ok := s.byID[meta.Id]
	s.mu.RUnlock()
	if !ok || meta.Address == "" || meta.Address == k.store.addr {
		return
	}
	if _, err := s.resolve(ctx, meta.Id); err != nil { // the next failure asks again
		s.client.options.Logger.Debug("store cannot be resolved", "store", meta.Id, "err", err)
	}
}

// resolve asks the scheduler for the address and connects if the address is new.
func (s *stores) resolve(ctx context.Context, id uint64) (*store, error) {
	meta, err := s.client.locator.Store(ctx, id)
	if err != nil {
		return nil, errors.WithMessagef(err, "store %d: no address", id)
	}
	if meta.GetAddress() == "" {
		return nil, errors.Errorf("store %d: the scheduler does not know its address", id)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, ErrClosed
	}
	k, ok := s.byID[id]
	if ok && k.store.addr == meta.Address {
		k.asked = s.client.options.Env.Now()
		return k.store, nil
	}
	fresh, err := dialStore(s.client, id, meta.Address)
	if err != nil {
		return nil, err
	}
	if ok {
		s.retire(k.store)
	}
	s.byID[id] = &known{store: fresh, asked: s.client.options.Env.Now()}
	return fresh, nil
}

// retire closes the connections to a store's former address after Options.Silence. A process may still
// answer there, and closing at once would leave the outcome of the writes in flight unknown.
func (s *stores) retire(old *store) {
	s.retiring.Go(func() {
		_ = env.Real().Sleep(s.client.ctx, s.client.options.Silence) // or until the client closes
		old.close()
	})
}

func (s *stores) close() {
	defer s.retiring.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, k := range s.byID {
		k.store.close()
	}
	clear(s.byID)
}
