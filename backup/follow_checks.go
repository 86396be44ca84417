package backup

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/layer"
)

// Follow repeats everything that its start checks:
//
//   - The cluster is the chain's, and has not gone back. The chain has its hold, which a newer chain
//     of another job would have released, and the job may set it. See confirm, before each layer.
//   - The keyspace is the same, and the job may read everything. See confirm, after each change of
//     the catalog, and check, because the stores decide.
//   - The destination exists, the chain has its files, the cluster's time is after the chain's end,
//     and no further keyspace has raw keys. See check.
//
// The cluster's kind and the job's recipients cannot change.

// checkInterval is the time between two checks of a running job.
var checkInterval = 20 * time.Second

// checkTimeout keeps an unavailable cluster from delaying the next check of the files.
const checkTimeout = 40 * time.Second

// suspectChain means that a file has failed a check. That may be a short outage of the destination,
// so the job looks at the file again before it gives the chain up.
type suspectChain struct {
	id    string
	fault error
	files *layer.Scrubber // stands at that file
}

func (e *suspectChain) Error() string { return "a check of the chain has failed: " + e.fault.Error() }

// keepChecking checks the job after its first layer and in every interval, until a check finds a
// fault. A check that cannot be completed only keeps the chain from being reported.
func (l *layerLoop) keepChecking(ctx context.Context, firstLayer <-chan struct{}) error {
	files := layer.NewScrubber(folder{l.bucket, l.full.ID}.chain(l.full, nil))
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-firstLayer:
			firstLayer = nil
		case <-ticker.C:
		}

		err := l.check(ctx, files)
		switch {
		case ctx.Err() != nil:
			return nil
		case isDamage(err) || isUnreadable(err):
			l.withdraw(ctx, l.full.ID)
			return &suspectChain{l.full.ID, err, files}
		case isFinal(err):
			return err
		case err != nil && !failing:
			l.notef("chain %s cannot be checked for now, so flotilla status does not count its new layers: %v", l.full.ID, err)
		}
		failing = err != nil
	}
}

// check reports the chain to the scheduler if it finds no fault.
func (l *layerLoop) check(ctx context.Context, files *layer.Scrubber) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	// The layer is chosen first, so that all checks are younger than what is reported.
	l.mu.Lock()
	last, raw := l.layers.Last, l.layers.RawKeyspaces
	l.mu.Unlock()

	if err := files.Step(ctx, last); err != nil {
		return err
	}

	if err := l.checkTime(ctx, l.full.ID, last.UpTo); err != nil {
		return err
	}
	catalog, err := l.currentCatalog(ctx)
	if err != nil {
		return err
	}
	if err := l.checkCatalog(ctx, catalog); err != nil {
		return err
	}
	if raw, err = l.findRawKeys(ctx, catalog, raw); err != nil {
		return err
	}
	l.mu.Lock()
	l.setRawKeys(catalog, raw)
	l.revision = max(l.revision, catalog.Revision)
	l.mu.Unlock()

	l.reportLayer(ctx, last, len(raw) > 0)
	return nil
}
