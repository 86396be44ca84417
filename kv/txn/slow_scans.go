package txn

import (
	"errors"
	"slices"
	"sync"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
)

const (
	// A scan is slow when it has read slowScanKeys deleted keys, until as many live keys follow in a
	// row. The first shortStretch deleted keys in a row do not count, because they may make no run.
	slowScanKeys = 1024
	shortStretch = 8

	// maxVainWaits limits the waits after which a scan gets no further than before.
	maxVainWaits = 3
)

var errScanWaits = errors.New("another scan is reading the same deleted keys")

// slowScans are the scans of a store that are reading many deleted keys. A further scan of those keys
// waits for one of them, and then begins again with the runs that it has found.
//
// Otherwise all polls of a long queue would read the whole queue after a change of leader. They would
// take the cores from the first one, and none would end.
type slowScans struct {
	env env.Env

	mu  sync.Mutex
	all []*scanAttempt // each belongs to a running request, and the server limits those
}

// scanAttempt is the work of a scan on one view.
type scanAttempt struct {
	scans     *slowScans
	at        uint64
	keys      engine.Range // encoded, and within the region
	mayWait   bool
	remembers bool // its runs serve later scans

	deleted                   int // that count as slow
	deletedInARow, liveInARow int
	slow                      bool        // it is in scans.all
	waiters                   []env.Event // scans.mu protects it

	// These are set with errScanWaits.
	reached []byte
	retry   env.Event
}

// passLive notes a key that has a value.
func (a *scanAttempt) passLive() {
	a.deletedInARow = 0
	if a.liveInARow++; a.liveInARow == slowScanKeys {
		a.release()
	}
}

// passDeleted notes a deleted key. It may return errScanWaits.
func (a *scanAttempt) passDeleted(key []byte) error {
	if a.deletedInARow++; a.deletedInARow <= shortStretch {
		return nil
	}
	a.liveInARow = 0
	if a.deleted++; a.slow || a.deleted%slowScanKeys != 0 {
		return nil
	}

	s := a.scans
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, other := range s.all {
		// The runs of a later read may not hold for this one.
		if a.mayWait && other.at <= a.at && other.keys.Contains(key) {
			a.reached, a.retry = slices.Clone(key), env.NewEvent(s.env)
			other.waiters = append(other.waiters, a.retry)
			return errScanWaits
		}
	}

	if a.remembers {
		a.slow, s.all = true, append(s.all, a)
	}
	return nil
}

// release wakes the scans that wait for this one.
func (a *scanAttempt) release() {
	if !a.slow {
		return
	}

	s := a.scans
	s.mu.Lock()
	defer s.mu.Unlock()

	s.all = slices.DeleteFunc(s.all, func(other *scanAttempt) bool { return other == a })
	for _, waiter := range a.waiters {
		waiter.Wake()
	}

	// It has come too far to begin again.
	a.slow, a.waiters, a.mayWait = false, nil, false
}
