package etcdstore

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// A large entry or a fold does not commit in one phase. If its gateway dies meanwhile, its locks block
// rounds, reloads and the takeover, and the client would let them live for up to ten seconds. Two
// things shorten that pause. Both can only make a live commit fail with a conflict.
//
//   - The locks expire after briefLocks without a heartbeat, whichever gateway has written them.
//   - A gateway whose link to the sequencer has broken does not wait for that.

const (
	briefLocks = 2 * time.Second

	// overloadMemory is how long a Store writes ordinary locks after its brief ones may have expired.
	// A large write would otherwise never succeed in a cluster that is too slow for its heartbeats.
	overloadMemory = time.Minute
)

// withBriefLocks runs the commit of a transaction.
func (s *Store) withBriefLocks(tx *client.Tx, commit func() error) error {
	if s.locksExpired.elapsed() > overloadMemory {
		s.kv.Internal().LimitLocks(tx, briefLocks)
	}

	began := time.Now()
	err := commit()
	if errors.Is(err, client.ErrConflict) && time.Since(began) > briefLocks {
		s.locksExpired.set(time.Now())
	}
	return err
}

// abandonLocks lets the Store settle the transactions that have begun so far, as soon as it meets
// their locks. It does not wait for the cluster.
func (s *Store) abandonLocks(ctx context.Context) {
	s.loops.Go(func() {
		limited, cancel := context.WithTimeout(ctx, briefLocks)
		defer cancel()

		if now, err := s.kv.Now(limited); err == nil { // otherwise the locks expire
			s.kv.Internal().AbandonLocks(now)
		}
	})
}
