package expiry

import (
	"sync"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
)

const (
	// maxQueuedBytes limits the due keys of all regions. Further ones stay in the index.
	maxQueuedBytes = 2 << 20
	queuedKeyBytes = 32 // besides the key itself

	// These limit one transaction, so that it always fits one log entry.
	batchKeys  = 512
	batchBytes = 64 << 10

	// maxContended limits the keys that wait for the locks of others at once.
	maxContended = 512
)

// queues holds the user keys that have left the index to be deleted.
type queues struct {
	mu        sync.Mutex
	regions   map[uint64]*queue
	unserved  []*queue // they have no task yet
	bytes     int
	contended map[string]bool
}

// queue holds due keys of one region. It exists as long as its task does.
type queue struct {
	ref    region.Ref
	keys   [][]byte
	failed bool // it accepts no more keys
}

func (q *queue) accepts(r *metapb.Region) bool {
	return q == nil || !q.failed && q.ref.Epoch == region.EpochOf(r)
}

func (all *queues) accepts(r *metapb.Region) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.regions[r.Id].accepts(r)
}

func (all *queues) full() bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.bytes >= maxQueuedBytes
}

// add reports whether it has queued the key. It exceeds the limit by as much again, so that the span
// that is being read can usually be finished.
func (all *queues) add(r *metapb.Region, user []byte) bool {
	all.mu.Lock()
	defer all.mu.Unlock()

	q := all.regions[r.Id]
	if !q.accepts(r) || all.contended[string(user)] || all.bytes >= 2*maxQueuedBytes {
		return false
	}
	if q == nil {
		q = &queue{ref: region.Ref{Region: r.Id, Epoch: region.EpochOf(r)}}
		all.regions[r.Id] = q
		all.unserved = append(all.unserved, q)
	}

	q.keys = append(q.keys, user)
	all.bytes += queuedKeyBytes + len(user)
	return true
}

func (all *queues) takeUnserved() (unserved []*queue) {
	all.mu.Lock()
	defer all.mu.Unlock()
	unserved, all.unserved = all.unserved, nil
	return unserved
}

// takeBatch returns the keys for a transaction. If there are none, it removes the queue.
func (all *queues) takeBatch(q *queue) [][]byte {
	all.mu.Lock()
	defer all.mu.Unlock()

	n := 0
	for size := 0; n < min(len(q.keys), batchKeys) && size < batchBytes; n++ {
		size += len(q.keys[n])
	}
	if n == 0 {
		delete(all.regions, q.ref.Region)
	}
	return all.take(q, n)
}

// fail empties a queue for good, and returns its keys.
func (all *queues) fail(q *queue) [][]byte {
	all.mu.Lock()
	defer all.mu.Unlock()
	q.failed = true
	return all.take(q, len(q.keys))
}

// take removes the first n keys of a queue. REQUIRES: all.mu.
func (all *queues) take(q *queue, n int) (keys [][]byte) {
	keys, q.keys = q.keys[:n:n], q.keys[n:]
	for _, user := range keys {
		all.bytes -= queuedKeyBytes + len(user)
	}
	return keys
}

// beginContended reports whether the caller may start a task for a key. It must then call endContended.
func (all *queues) beginContended(user []byte) bool {
	all.mu.Lock()
	defer all.mu.Unlock()

	if all.contended[string(user)] || len(all.contended) == maxContended {
		return false
	}
	all.contended[string(user)] = true
	return true
}

func (all *queues) endContended(user []byte) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.contended, string(user))
}
