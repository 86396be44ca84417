package etcdstore

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
	"github.com/flotillakv/flotilla/kv/client"
)

// unusedTime is how long a sequencer stays without subscribers.
const unusedTime = 10 * time.Second

var (
	errOtherCluster = errors.New("the store belongs to another cluster")
	errStopping     = errors.New("the store is stopping")
)

// SequencerOptions configure Sequencers. All are required.
type SequencerOptions struct {
	ClusterID uint64

	// Open returns the options of a keyspace's sequencer, with its Replica and a Client of its own. It
	// fails unless the store leads the keyspace's journal, and must not block.
	Open func(keyspace uint32) (Options, error)

	// All keyspaces share these amounts of memory.
	RequestBytes, CacheBytes, TailBytes int
}

// Sequencers runs a store's sequencers. Each begins with the first subscription to its keyspace, and
// ends when the store no longer leads the keyspace's journal.
type Sequencers struct {
	o      SequencerOptions
	memory *requestMemory
	tails  atomic.Int64 // the sizes of the sequencers' states

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	mu          sync.Mutex
	stores      map[uint32]*Store
	links       map[*incomingLink]bool
	lastSilence time.Time // when a link last ended with peerlink.ErrSilent
}

// NewSequencers returns Sequencers that the caller must close.
func NewSequencers(o SequencerOptions) *Sequencers {
	q := &Sequencers{
		o: o, memory: newRequestMemory(o.RequestBytes),
		stores: make(map[uint32]*Store), links: make(map[*incomingLink]bool),
	}
	q.ctx, q.stop = context.WithCancel(context.Background())
	return q
}

// Serve serves a gateway until ctx or the connection ends, or until Close. That gateway may read and
// write all etcd keyspaces, so the caller must have checked its identity.
func (q *Sequencers) Serve(ctx context.Context, conn io.ReadWriteCloser) {
	l := &incomingLink{Link: peerlink.New(ctx), sequencers: q, subscribers: make(map[uint64]*remoteSubscriber)}
	q.mu.Lock()
	if q.ctx.Err() != nil {
		l.Close(errStopping)
	}
	q.links[l] = true
	q.mu.Unlock()

	err := l.serve(conn)

	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.links, l)
	if errors.Is(err, peerlink.ErrSilent) {
		q.lastSilence = time.Now()
	}
}

// Close ends all sequencers and links. Until ctx ends, the entries in flight may commit, and their
// results may reach the gateways.
func (q *Sequencers) Close(ctx context.Context) {
	q.mu.Lock()
	q.stop()
	stores, links := slices.Collect(maps.Values(q.stores)), slices.Collect(maps.Keys(q.links))
	q.mu.Unlock()

	defer context.AfterFunc(ctx, func() {
		for _, s := range stores {
			s.stop()
		}
	})()
	q.running.Wait()

	// A gateway closes its link when it has the results of all its calls.
	ctx, cancel := context.WithTimeout(ctx, lateResults)
	defer cancel()
	for _, l := range links {
		select {
		case <-l.Context().Done():
		case <-ctx.Done():
			l.Close(errStopping)
		}
	}
}

// Stats returns the counts of the present sequencers, by the names of their keyspaces.
func (q *Sequencers) Stats() map[string]Stats {
	q.mu.Lock()
	defer q.mu.Unlock()

	all := make(map[string]Stats)
	for _, s := range q.stores {
		all[s.keyspace] = s.Stats()
	}
	return all
}

// subscribe returns the sequencer to which it has added a subscriber.
func (q *Sequencers) subscribe(request *sequencerpb.Subscribe, sub subscriber) (*Store, error) {
	s, err := q.open(request)
	if err != nil {
		return nil, err
	}

	s.noteLifeTime(time.Duration(request.LifeTimeMillis) * time.Millisecond)
	return s, s.addSubscriber(sub, time.Duration(request.AvailableMillis)*time.Millisecond)
}

func (q *Sequencers) open(request *sequencerpb.Subscribe) (*Store, error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	id := request.KeyspaceId
	switch {
	case q.ctx.Err() != nil:
		return nil, errStopping
	case request.ClusterId != q.o.ClusterID:
		return nil, errOtherCluster
	case q.stores[id] != nil:
		return q.stores[id], nil
	}

	o, err := q.o.Open(id)
	if err != nil {
		return nil, err
	}

	s := newStore(o)
	s.host, s.keyspaceID, q.stores[id] = q, id, s
	q.divideCache()
	s.start()
	q.running.Go(func() { q.supervise(id, s) })
	return s, nil
}

// REQUIRES: q.mu.
func (q *Sequencers) divideCache() {
	for _, s := range q.stores {
		s.SetCacheBytes(q.o.CacheBytes / len(q.stores))
	}
}

// tailLimit returns the size of the state at which writes wait for a fold. As with requests, a keyspace
// may hold as much as all keyspaces of its store leave free.
func (s *Store) tailLimit() int {
	if s.host == nil {
		return maxTailBytes
	}
	return min(max(s.host.o.TailBytes-int(s.host.tails.Load()), minTailBytes), maxTailBytes)
}

// countTail adds the size of a state to the sum of its store, or subtracts it. The state may be nil.
func (s *Store) countTail(st *state, sign int64) {
	if s.host != nil && st != nil {
		s.host.tails.Add(sign * int64(st.size))
	}
}

// checkKeyspace fails if a sequencer's client has found a later keyspace with the same name.
func (s *Store) checkKeyspace(ctx context.Context) error {
	if s.host == nil {
		return nil
	}

	found, err := s.kv.Keyspace(ctx)
	if err == nil && found.ID != s.keyspaceID {
		return client.ErrKeyspaceNotFound
	}
	return err
}

// supervise ends a sequencer when it is deposed or unused, or the store stops.
func (q *Sequencers) supervise(id uint32, s *Store) {
	s.log.Info("store has become the sequencer of an etcd keyspace")
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()

	for q.ctx.Err() == nil && s.replica.Leads() && s.unusedFor() < unusedTime {
		select {
		case <-q.ctx.Done():
		case <-ticker.C:
		case <-s.appenderEnded:
			s.roundDue.raise() // for the entries of the other writer
		}
	}

	q.mu.Lock()
	delete(q.stores, id)
	q.divideCache()
	q.mu.Unlock()

	s.retire()
	s.kv.Close()
}

// retire lets the gateways look for the next sequencer, and closes the Store when its last entries
// have an outcome.
func (s *Store) retire() {
	s.queue.close(errMoved)
	s.report(sequencerLoop, errMoved)
	s.writeDue.raise()

	select {
	case <-s.written:
	case <-time.After(lateResults):
	}
	s.Close()
	if a := s.appender.Load(); a != nil {
		a.Close()
	}
}

// mayMissRenewals reports whether a gateway may have renewals that it cannot deliver.
func (q *Sequencers) mayMissRenewals() bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	for l := range q.links {
		if l.Overdue() {
			return true
		}
	}
	return time.Since(q.lastSilence) < takeoverAllowance
}
