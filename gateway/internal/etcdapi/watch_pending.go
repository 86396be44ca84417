package etcdapi

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

// A new watch needs a round, because the client may have written or compacted through another
// gateway just before. But clientv3 resumes its watches one by one, each after the response to the
// previous one, so a thousand of them would wait for a thousand rounds.
//
// A watch with a start revision needs the round only to learn the compacted revision. So it gets its
// response at once, and is then pending: it has neither events nor progress until that round has
// ended. All watches that are created during one round share the next.

// maxPendingWatches limits the goroutines of a hub's pending watches. Further requests wait for
// their rounds.
const maxPendingWatches = 4096

// tryCreatePending carries out the request if it needs no round before its response.
func (s *watchStream) tryCreatePending(ctx context.Context, r *pb.WatchCreateRequest) bool {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()

	// A stream's first watch waits. The gateway may have been idle, and the response would then
	// have a revision from long ago.
	if r.GetStartRevision() <= 0 || len(s.watches) == 0 {
		return false
	}
	if !s.canRespond() || s.hub.pending >= maxPendingWatches {
		return false
	}

	if w := s.create(r); w != nil {
		s.pending[w] = true
		s.hub.pending++
		go s.beginAfterRound(ctx, w, s.hub.source.Head())
	}
	return true
}

// beginAfterRound begins a pending watch. known is what the gateway knew at its creation.
//
// Only a compaction that is known at the end of that round counts. Any other has followed the
// creation, and must not end a watch whose events still exist.
func (s *watchStream) beginAfterRound(ctx context.Context, w *watch, known etcdstore.Head) {
	if head, ok := s.hub.sync(ctx); ok {
		known = head
	}

	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()

	s.hub.pending--
	if s.pending[w] { // otherwise it was canceled
		delete(s.pending, w)
		s.begin(w, known)
		s.reportProgress()
	}
}
