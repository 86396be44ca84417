package etcdapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

const (
	// The limits of the watches of one keyspace on one gateway.
	maxWatches       = 100_000
	maxWatchKeyBytes = 32 << 20

	// evictionBytes is how many bytes of batches are queued between two evictions. The queues of
	// all streams together keep about twice as many in memory.
	evictionBytes = 16 << 20

	// readRetryPause follows a read that has failed.
	readRetryPause = 100 * time.Millisecond
)

var (
	errTooManyWatches = fmt.Errorf(
		"the keyspace has its limit of %d watches on this gateway: cancel some, or use another gateway", maxWatches)
	errWatchKeysTooLarge = fmt.Errorf(
		"the keys of the keyspace's watches exceed %d MiB on this gateway: cancel some, or watch shorter keys",
		maxWatchKeyBytes>>20)
)

// eventSource is the part of etcdstore.Store that streams use.
type eventSource interface {
	Head() etcdstore.Head
	Sync(context.Context) (etcdstore.Head, error)
	Follow() (stop func())
	Events(ctx context.Context, from int64) (events []*mvccpb.Event, next int64, err error)
	WithPrevious(ctx context.Context, events []*mvccpb.Event, maxBytes int) ([]*mvccpb.Event, error)
}

// A watchHub passes the events of one store to the streams.
//
// A watch is current if all its events up to the hub's revision are queued or sent. The hub reads
// each new event once, and finds the current watches of its key in an index. Other watches are
// behind, and are only a position, from which the readers of watch_catch_up.go continue.
//
// The hub never waits for a client. When a stream's queue is full or too old, its watches fall
// behind, and nothing is read for them until the client has received the rest.
type watchHub struct {
	source  eventSource
	stop    context.CancelFunc
	readers map[lane]wakeup

	mu       sync.Mutex
	revision int64
	advanced chan struct{} // closed when revision grows
	streams  map[*watchStream]bool
	lagging  map[*watchStream]bool // the streams with watches that are behind
	current  watchIndex

	watches, keyBytes int
	pending           int   // the running calls of beginAfterRound
	retained          int64 // the bytes of all batches that were ever queued
	lastEviction      int64 // retained at that time
}

// watchHubs runs a hub for each store that has streams. There are two only for a moment, after a
// keyspace was dropped and created again.
type watchHubs struct {
	mu   sync.Mutex
	hubs map[eventSource]*watchHub
}

func (all *watchHubs) open(source eventSource, b backend) *watchStream {
	all.mu.Lock()
	defer all.mu.Unlock()

	if all.hubs == nil {
		all.hubs = map[eventSource]*watchHub{}
	}
	if all.hubs[source] == nil {
		all.hubs[source] = startWatchHub(source)
	}

	s := &watchStream{
		hub: all.hubs[source], backend: b,
		watches: map[int64]*watch{}, behind: map[*watch]bool{}, pending: map[*watch]bool{},
		filled: newWakeup(), drained: newWakeup(),
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.hub.streams[s] = true
	return s
}

func (all *watchHubs) close(s *watchStream) {
	all.mu.Lock()
	defer all.mu.Unlock()
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()

	s.closed, s.queue = true, nil
	for _, w := range s.watches {
		s.unregister(w)
	}

	delete(s.hub.streams, s)
	if len(s.hub.streams) == 0 {
		s.hub.stop()
		delete(all.hubs, s.hub.source)
	}
}

func (all *watchHubs) watches() (n int) {
	all.mu.Lock()
	defer all.mu.Unlock()

	for _, h := range all.hubs {
		h.mu.Lock()
		n += h.watches
		h.mu.Unlock()
	}
	return n
}

func startWatchHub(source eventSource) *watchHub {
	ctx, stop := context.WithCancel(context.Background())
	h := &watchHub{
		source:   source,
		stop:     stop,
		readers:  map[lane]wakeup{recentLane: newWakeup(), oldLane: newWakeup()},
		revision: source.Head().Revision,
		advanced: make(chan struct{}),
		streams:  map[*watchStream]bool{},
		lagging:  map[*watchStream]bool{},
		current:  newWatchIndex(),
	}

	go h.follow(ctx)
	for l := range h.readers {
		go h.catchUp(ctx, l)
	}
	return h
}

// follow publishes the store's new events. Only it changes h.revision.
func (h *watchHub) follow(ctx context.Context) {
	stop := h.source.Follow()
	defer stop()

	for ctx.Err() == nil {
		head := h.source.Head()
		if head.Revision <= h.revision {
			await(ctx, head.Changed)
			continue
		}

		switch b, err := readBatch(ctx, h.source, liveLane, h.revision+1, head.Revision); {
		case err == nil:
			h.publish(b)
		case errors.Is(err, rpctypes.ErrGRPCCompacted):
			h.skipTo(head.Revision)
		default:
			await(ctx, time.After(readRetryPause))
		}
	}
}

func (h *watchHub) publish(b *eventBatch) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.advance(b.last)
	for _, w := range h.current.affected(b) {
		w.next = max(w.next, b.first)
		switch {
		case w.next > b.last: // it starts in the future
		case w.stream.stalled:
			h.place(w)
		default:
			w.stream.deliver(w, b, b.last)
			w.next = b.last + 1
		}
	}
	h.evictSlowStreams()
}

// skipTo continues after a gap in the events. The current watches fall behind, and their readers
// find out which of them have lost events.
func (h *watchHub) skipTo(revision int64) {
	h.mu.Lock()
	defer h.mu.Unlock()

	gap := h.revision + 1
	h.advance(revision)
	for _, group := range h.current.byRange {
		for w := range group {
			w.next = max(w.next, gap)
			h.place(w)
		}
	}
}

func (h *watchHub) advance(revision int64) {
	h.revision = revision
	close(h.advanced)
	h.advanced = make(chan struct{})
}

// sync waits until the hub has published every write that was complete before the call, unless
// rounds fail or take too long. It returns the result of its round, if there is one.
func (h *watchHub) sync(ctx context.Context) (_ etcdstore.Head, ok bool) {
	if h.source.Head().Err != nil {
		return etcdstore.Head{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, watchSyncTimeout)
	defer cancel()

	head, err := h.source.Sync(ctx)
	if err != nil {
		return etcdstore.Head{}, false
	}
	for {
		h.mu.Lock()
		revision, advanced := h.revision, h.advanced
		h.mu.Unlock()

		if revision >= head.Revision || !await(ctx, advanced) {
			return head, true
		}
	}
}

// place files a watch as current, behind or ended. w.next must be exact.
func (h *watchHub) place(w *watch) {
	if !w.ended && w.next > h.revision {
		h.current.add(w)
	} else {
		h.current.remove(w)
	}

	s := w.stream
	if !w.ended && w.next <= h.revision {
		s.behind[w], h.lagging[s] = true, true
		h.wakeReaders()
		return
	}

	delete(s.behind, w)
	if len(s.behind) == 0 {
		delete(h.lagging, s)
	}
}

func (h *watchHub) end(w *watch) {
	w.ended = true
	h.place(w)
}

// retain counts a batch when the first queue takes it.
func (h *watchHub) retain(b *eventBatch) {
	if b.retainedAt == 0 {
		h.retained += int64(b.size)
		b.retainedAt = h.retained
	}
}

// evictSlowStreams frees, once in evictionBytes, the batches that were already queued last time.
func (h *watchHub) evictSlowStreams() {
	if h.retained-h.lastEviction < evictionBytes {
		return
	}

	old := func(o outgoing) bool { return o.batch != nil && o.batch.retainedAt <= h.lastEviction }
	for s := range h.streams {
		if slices.ContainsFunc(s.queue, old) {
			s.evict()
		}
	}
	h.lastEviction = h.retained
}
