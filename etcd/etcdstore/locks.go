package etcdstore

import (
	"errors"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// A large entry or a fold does not commit in one phase. If its sequencer dies meanwhile, its locks block
// rounds, reloads and the next sequencer, and the client would let them live for up to ten seconds. So
// they expire after briefLocks without a heartbeat, which can only make a live commit fail with a conflict.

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
