package backup

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// confirmInterval is how often a job confirms a mark while changes arrive.
	confirmInterval = time.Second

	// For this long after a demotion, a job adds a layer after each confirmInterval. The applications are
	// down until a planned promotion has seen a new one.
	switchTime = 10 * time.Minute

	// clusterTimeout is how long an unavailable cluster can delay a layer.
	clusterTimeout = 10 * time.Second

	// After a stop, the job waits this long for each step in the cluster, and for its last layer.
	stopClusterTimeout = 2 * time.Second
	stopTimeout        = 20 * time.Second
)

// layerLoop adds the layers of one chain for Follow.
//
// A layer ends at a confirmed mark, and a confirmation needs the cluster. So the loop confirms marks
// as the changes arrive. It can then write the layer when the cluster is lost, which is when that
// layer matters most.
type layerLoop struct {
	*chainWriter
	interval time.Duration
	durable  func(caughtUp bool)
	begun    client.Timestamp
	added    func() // is called after each layer

	// mu guards the writer and the following fields. The loop shares them with the watch and the checks.
	mu          sync.Mutex
	mark        client.Timestamp // the last of the watch
	inReset     bool             // a reset has arrived since that mark
	confirmed   boundary
	confirmedAt time.Time // the last attempt
	committedAt time.Time
	waiting     bool // the user has been told that the cluster does not respond
}

// run returns when ctx ends, or with an error. In both cases it first writes what it can.
func (l *layerLoop) run(ctx context.Context) (err error) {
	if l.begun, err = l.Now(ctx); err != nil {
		return err
	}
	if err := l.updateRawKeys(ctx); err != nil {
		return err
	}
	l.committedAt, l.confirmedAt = time.Now(), time.Now()

	// A stop must not interrupt a write, because the last layer needs that file.
	writing, endWrites := context.WithCancel(context.WithoutCancel(ctx))
	defer endWrites()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, endWrites) })()
	defer l.discardLayer(writing)

	watching, endWatch := context.WithCancel(writing)
	running, stop := context.WithCancelCause(ctx)
	marks, firstLayer := make(chan struct{}, 1), make(chan struct{})
	l.added = sync.OnceFunc(func() { close(firstLayer) })
	var tasks sync.WaitGroup
	tasks.Go(func() { stop(l.receive(watching, writing, marks)) })
	tasks.Go(func() { stop(l.keepChecking(running, firstLayer)) })
	stop(l.addLayers(running, writing, marks))

	var received client.Timestamp
	if ctx.Err() != nil {
		received = l.awaitLastMark(writing, marks)
	}
	endWatch()
	tasks.Wait()

	err = context.Cause(running)
	if l.layers.Usable() && !errors.Is(err, errOtherWriter) {
		if failure := l.addLastLayer(writing); failure != nil && ctx.Err() != nil {
			return &lastLayerError{failure}
		}
	}
	if received > l.end() {
		l.notef("chain %s lacks the changes after %s, which could not be completed before the stop", l.full.ID, showTime(uint64(l.end())))
	}
	return err
}

// awaitLastMark waits briefly for a confirmed mark after the changes that have been received, and
// returns the time of the last of these. A reset, a drop or another region may delay that mark.
func (l *layerLoop) awaitLastMark(ctx context.Context, marks <-chan struct{}) (received client.Timestamp) {
	ctx, cancel := context.WithTimeout(ctx, 2*stopClusterTimeout)
	defer cancel()
	l.mu.Lock()
	received = l.lastChange
	l.mu.Unlock()

	done := func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		covered := func() bool { return max(l.confirmed.mark, l.end()) >= received && !l.inReset }
		return covered() || l.confirmMark(ctx) != nil || covered()
	}
	for !done() {
		select {
		case <-marks:
		case <-ctx.Done():
			return received
		}
	}
	return received
}

// lastLayerError means that a job has stopped without the changes that it had received. It hides
// its cause from errors.Is, so that it cannot be taken for the end of a context.
type lastLayerError struct{ cause error }

func (e *lastLayerError) Error() string {
	return "the job has stopped, and could not write its last changes: " + e.cause.Error()
}

// receive adds the changes of the watch to the open layer, and signals each mark.
func (l *layerLoop) receive(ctx, writing context.Context, marks chan<- struct{}) error {
	add := func(_ context.Context, c layer.Change) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if c.Kind == layer.Reset && !l.inReset {
			if err := l.beginReset(ctx, writing); err != nil {
				return err
			}
		}
		return l.add(writing, c)
	}
	for mark, err := range l.record(ctx, l.end(), 0, Options{}.meter(Progress{}), add) {
		if err != nil {
			return err
		}
		l.mu.Lock()
		l.mark, l.inReset = mark, false
		l.mu.Unlock()

		select {
		case marks <- struct{}{}:
		default:
		}
	}
	return errWatchEnded
}

// beginReset keeps the layer from ending before the next mark, and so first writes what it can.
//
// A layer that ended between a reset and its contents would lose keys if the job then stopped. The
// next watch need not repeat the reset, because another store may know that fewer keys were deleted.
func (l *layerLoop) beginReset(ctx, writing context.Context) error {
	l.inReset = true
	if l.confirmed.mark > l.end() {
		return l.endLayer(ctx, writing, clusterTimeout)
	}
	return nil
}

func (l *layerLoop) addLayers(ctx, writing context.Context, marks <-chan struct{}) error {
	ticker := time.NewTicker(confirmInterval / 4)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-marks:
		case <-ticker.C:
		}
		if err := l.step(ctx, writing); err != nil {
			return err
		}
	}
}

// step confirms the last mark and ends the layer, if the time for these has come.
func (l *layerLoop) step(ctx, writing context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	caughtUp := l.end() < l.begun && l.mark >= l.begun
	age := time.Since(l.committedAt)
	due := l.mark > l.end() && !l.inReset && (caughtUp || age >= l.interval || l.switching.Load() && age >= confirmInterval)
	pending := l.lastChange > max(l.confirmed.mark, l.end())

	idle := time.Since(l.confirmedAt)
	if due && !l.waiting || (due || pending) && idle >= confirmInterval || idle >= checkInterval {
		if err := l.tryCluster(ctx, clusterTimeout, l.confirmMark); err != nil {
			return err
		}
	}
	if due && l.confirmed.mark > l.end() {
		return l.endLayer(ctx, writing, clusterTimeout)
	}
	if l.held < l.end() && !l.waiting {
		return l.tryCluster(ctx, clusterTimeout, l.moveHold)
	}
	return nil
}

func (l *layerLoop) confirmMark(ctx context.Context) error {
	defer func() { l.confirmedAt = time.Now() }()
	b, err := l.confirm(ctx, max(l.mark, l.end()))
	if err == nil {
		l.confirmed = b
	}
	if errors.Is(err, errLaterDrop) {
		return nil
	}
	return err
}

// endLayer writes the layer up to the confirmed mark.
func (l *layerLoop) endLayer(ctx, writing context.Context, timeout time.Duration) error {
	caughtUp := l.end() < l.begun && l.confirmed.mark >= l.begun
	l.committedAt = time.Now()
	if err := l.commit(writing, l.confirmed); err != nil {
		return err
	}
	l.added()
	defer l.durable(caughtUp)
	if l.waiting {
		return nil
	}
	return l.tryCluster(ctx, timeout, l.moveHold)
}

// addLastLayer writes the changes that have been received. REQUIRES: the watch has ended.
func (l *layerLoop) addLastLayer(ctx context.Context) error {
	_ = l.tryCluster(ctx, stopClusterTimeout, l.updateRawKeys) // a restore has a remark in any case
	foundRawKeys := !slices.Equal(l.layers.RawKeyspaces, l.layers.Last.RawKeyspaces)

	if !l.inReset && (l.lastChange > l.end() || foundRawKeys) {
		// If this fails, the layer ends at the mark that was confirmed before.
		_ = l.tryCluster(ctx, stopClusterTimeout, l.confirmMark)
		if l.confirmed.mark > l.end() {
			return l.endLayer(ctx, ctx, stopClusterTimeout)
		}
	}
	if l.held < l.end() {
		_ = l.tryCluster(ctx, stopClusterTimeout, l.moveHold) // otherwise the next run moves it
	}
	return nil
}

// tryCluster calls do with a timeout. It returns only the errors that waiting cannot remove.
func (l *layerLoop) tryCluster(ctx context.Context, timeout time.Duration, do func(context.Context) error) error {
	brief, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch err := do(brief); {
	case ctx.Err() != nil:
	case err == nil || brief.Err() == nil:
		l.waiting = false
		return err
	case !l.waiting:
		l.waiting = true
		l.notef("the backup is waiting for the cluster: %v", err)
	}
	return nil
}
