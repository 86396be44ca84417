package server

import (
	"sync"

	"github.com/pingcap/kvproto/pkg/pdpb"
)

// queuedCommands limits the commands queued for one store. Further ones are dropped: operators
// repeat their commands.
const queuedCommands = 1024

// streams maps each store to the heartbeat stream on which it reported last.
type streams struct {
	mu      sync.Mutex
	byStore map[uint64]chan *pdpb.RegionHeartbeatResponse
}

func newStreams() *streams {
	return &streams{byStore: make(map[uint64]chan *pdpb.RegionHeartbeatResponse)}
}

// bind routes a store's commands to a stream's queue.
func (s *streams) bind(store uint64, queue chan *pdpb.RegionHeartbeatResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byStore[store] = queue
}

// release forgets a stream that has ended, unless another took its place.
func (s *streams) release(queue chan *pdpb.RegionHeartbeatResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for store, q := range s.byStore {
		if q == queue {
			delete(s.byStore, store)
		}
	}
}

// send queues a command for its target store. It never blocks.
func (s *streams) send(command *pdpb.RegionHeartbeatResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.byStore[command.TargetPeer.GetStoreId()] <- command:
	default: // no stream, or it is not read
	}
}
