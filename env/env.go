package env

import (
	"context"
	"math/rand/v2"
	"time"
)

// Env is the world as a task sees it. Its methods may be called from any
// goroutine.
type Env interface {
	Now() time.Time

	// Sleep returns nil after d, or the context's error when that ends first.
	Sleep(ctx context.Context, d time.Duration) error

	// Go runs f as a task of its own.
	Go(f func())

	// Rand is safe for use by several goroutines.
	Rand() *rand.Rand
}

// WithTimeout is context.WithTimeout for tasks of e. In a world that runs its tasks by itself,
// the time-out follows that world's clock, and is the context's cause instead of its error.
func WithTimeout(ctx context.Context, e Env, d time.Duration) (context.Context, context.CancelFunc) {
	if _, simulated := e.(eventMaker); !simulated {
		return context.WithTimeout(ctx, d)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	e.Go(func() {
		_ = e.Sleep(ctx, d) // after an error, ctx has its cause already
		cancel(context.DeadlineExceeded)
	})
	return ctx, func() { cancel(nil) }
}

// Real returns the Env of the system clock and ordinary goroutines.
func Real() Env { return realWorld{} }

type realWorld struct{}

func (realWorld) Now() time.Time { return time.Now() }

func (realWorld) Sleep(ctx context.Context, d time.Duration) error {
	if err := ctx.Err(); err != nil || d <= 0 {
		return err
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (realWorld) Go(f func()) { go f() }

func (realWorld) Rand() *rand.Rand { return rand.New(globalSource{}) }

// globalSource is the runtime's own source: seeded by it and safe for all.
type globalSource struct{}

func (globalSource) Uint64() uint64 { return rand.Uint64() }
