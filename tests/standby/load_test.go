//go:build linux

package standby

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

const (
	stepPause   = 100 * time.Millisecond // leaves CPU to the two clusters
	stepTimeout = 10 * time.Second
)

// A step is one operation of an application. Faults may make it fail.
type step func(context.Context) error

// A load repeats steps until it is stopped, or the test ends.
type load struct {
	t       *testing.T
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	workers []*worker
}

type worker struct {
	successes atomic.Int64
	failure   atomic.Pointer[error] // the latest
}

func newLoad(t *testing.T) *load {
	l := &load{t: t}
	l.ctx, l.cancel = context.WithCancel(t.Context())
	t.Cleanup(l.stop)
	return l
}

// repeat adds a worker, which calls release at its end.
func (l *load) repeat(do step, release func()) {
	w := &worker{}
	w.failure.Store(new(error))
	l.workers = append(l.workers, w)

	l.running.Go(func() {
		defer release()
		for env.Real().Sleep(l.ctx, stepPause) == nil {
			ctx, cancel := context.WithTimeout(l.ctx, stepTimeout)
			if err := do(ctx); err != nil {
				w.failure.Store(&err)
			} else {
				w.successes.Add(1)
			}
			cancel()
		}
	})
}

// awaitProgress waits until each worker has succeeded with a step that began after the call.
func (l *load) awaitProgress() {
	l.t.Helper()
	for i, w := range l.workers {
		before := w.successes.Load()
		wait.NoError(l.t, "the applications work", func() error {
			if w.successes.Load() < before+2 {
				return fmt.Errorf("the last error of worker %d is %v", i, *w.failure.Load())
			}
			return nil
		})
	}
}

func (l *load) stop() {
	l.cancel()
	l.running.Wait()
}
