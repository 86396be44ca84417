package txn

import (
	"errors"
	"slices"
	"sync"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
)

const (
	// A scan is slow when it has read slowScanKeys deleted keys. The first shortStretch of each stretch
	// do not count, because they may be too few for a run.
	slowScanKeys = 1024
	shortStretch = 8

	// maxScanWaits limits how often one scan waits, because the others may find no run that it can use.
	maxScanWaits = 3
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
	scans   *slowScans
	at      uint64
	keys    engine.Range // encoded, and within the region
	mayWait bool

	stretch, deleted int
	retry            env.Event   // set with errScanWaits
	waiters          []env.Event // slowScans.mu protects it
}

// passLive notes a key that has a value.
func (a *scanAttempt) passLive() { a.stretch = 0 }

// passDeleted notes a deleted key. It may return errScanWaits.
func (a *scanAttempt) passDeleted(key []byte) error {
	if a.stretch++; a.stretch <= shortStretch {
		return nil
	}
	if a.deleted++; a.deleted != slowScanKeys {
		return nil
	}

	s := a.scans
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, other := range s.all {
		// The runs of a later read may not hold for this one.
		if a.mayWait && other.at <= a.at && other.keys.Contains(key) {
			a.retry = env.NewEvent(s.env)
			other.waiters = append(other.waiters, a.retry)
			return errScanWaits
		}
	}
	s.all = append(s.all, a)
	return nil
}

// end wakes the scans that wait for this one. REQUIRES: they can see its runs.
func (a *scanAttempt) end() {
	if a.deleted < slowScanKeys {
		return
	}

	s := a.scans
	s.mu.Lock()
	defer s.mu.Unlock()

	s.all = slices.DeleteFunc(s.all, func(other *scanAttempt) bool { return other == a })
	for _, waiter := range a.waiters {
		waiter.Wake()
	}
}
