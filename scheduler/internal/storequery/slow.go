package storequery

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
)

const (
	// patience is how long a user waits for a store that is believed to respond.
	patience = time.Second

	// A store that did not respond last time is called in the background, with retryTimeout. The
	// user waits for that only for retryPatience.
	retryTimeout  = 5 * time.Second
	retryPatience = 200 * time.Millisecond
)

// SlowOptions are the inputs of Slow.
type SlowOptions struct {
	ClusterID uint64
	Stores    func() []*cluster.Store // sorted by id
	Pool      *storecall.Pool
	Env       env.Env
}

// Slow keeps a copy of each store's slow requests during a term. It asks a store only for those
// that it lacks, so the copy outlasts the store's crash and restart.
type Slow struct {
	o    SlowOptions
	term context.Context

	asking sync.Mutex // held during a round

	mu       sync.Mutex
	copies   map[uint64]storeCopy
	rounds   uint64 // that have begun
	retrying bool
}

// NewSlow returns a Slow without requests. Its calls of the stores end with term.
func NewSlow(term context.Context, o SlowOptions) *Slow { return &Slow{o: o, term: term} }

// List asks the stores for new slow requests, and returns those that q selects.
func (s *Slow) List(q admin.SlowQuery) *admin.SlowRequests {
	s.refresh()
	s.mu.Lock()
	var selected []storeCopy
	for id, c := range s.copies {
		if q.Store == 0 || q.Store == id {
			selected = append(selected, c)
		}
	}
	s.mu.Unlock()
	list := merge(selected, q)
	list.Now = s.o.Env.Now()
	return list
}

// refresh returns after a round that began after the call. Callers that arrive during a round share
// the next one, so none waits for more than two.
func (s *Slow) refresh() {
	s.mu.Lock()
	seen := s.rounds
	s.mu.Unlock()
	s.asking.Lock()
	defer s.asking.Unlock()
	responding, missing, begun := s.beginRound(seen)
	if !begun {
		return
	}
	retried, done := env.WithTimeout(s.term, s.o.Env, retryPatience)
	if len(missing) == 0 {
		done()
	} else {
		s.o.Env.Go(func() {
			defer done()
			s.ask(missing, retryTimeout)
			s.mu.Lock()
			defer s.mu.Unlock()
			s.retrying = false
		})
	}
	s.ask(responding, patience)
	<-retried.Done()
}

// beginRound returns the stores to ask, unless another round has begun since seen. It forgets the
// requests of removed stores.
func (s *Slow) beginRound(seen uint64) (responding, missing []uint64, begun bool) {
	stores := s.o.Stores()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rounds != seen {
		return nil, nil, false
	}
	s.rounds++
	copies := make(map[uint64]storeCopy, len(stores))
	for _, store := range stores {
		if !store.Registered() || store.Removed() {
			continue
		}
		id := store.Meta.Id
		c := s.copies[id]
		c.store = id
		copies[id] = c
		if c.missing == "" {
			responding = append(responding, id)
		} else if !s.retrying {
			missing = append(missing, id)
		}
	}
	s.copies, s.retrying = copies, s.retrying || len(missing) > 0
	return responding, missing, true
}

// ask updates the copies of some stores. A response counts as soon as it arrives.
func (s *Slow) ask(stores []uint64, timeout time.Duration) {
	for _, result := range storecall.Some(s.term, s.o.Pool, stores, timeout, s.fetch) {
		if result.Err != nil {
			s.change(result.Store, func(c *storeCopy) { c.missing = storecall.Why(result.Err) })
		}
	}
}

func (s *Slow) fetch(ctx context.Context, store uint64, conn storecall.Conn) (none struct{}, _ error) {
	s.mu.Lock()
	request := &inspectpb.SlowRequestsRequest{ClusterId: s.o.ClusterID, StoreId: store, After: s.copies[store].cursor}
	s.mu.Unlock()
	response, err := inspectpb.NewInspectClient(conn).SlowRequests(ctx, request)
	if err != nil {
		return none, err
	}
	s.change(store, func(c *storeCopy) { c.add(response) })
	return none, nil
}

// change changes a store's copy, unless the store was removed meanwhile.
func (s *Slow) change(store uint64, do func(*storeCopy)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c, ok := s.copies[store]; ok {
		do(&c)
		s.copies[store] = c
	}
}
