package command

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"time"
)

// Await calls do, which may block in the operating system, and stops waiting for it when ctx ends.
// do then continues until the process exits.
func Await[T any](ctx context.Context, do func() (T, error)) (T, error) {
	var (
		result, none T
		done         = make(chan error, 1)
	)
	go func() {
		var err error
		result, err = do()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

// signaled ends when a signal has asked the process to end.
var signaled, noteSignal = context.WithCancelCause(context.Background())

// blockedGrace is how long a call may block after such a signal.
const blockedGrace = time.Second

// UnlessBlocked calls do, and abandons it if it blocks after a signal has asked the process to end.
func UnlessBlocked[T any](do func() (T, error)) (T, error) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	stop := context.AfterFunc(signaled, func() {
		time.AfterFunc(blockedGrace, func() { cancel(context.Cause(signaled)) })
	})
	defer stop()
	return Await(ctx, do)
}

// Abandonable applies UnlessBlocked to the writes to a pipe or a terminal, so that a reader that has
// stopped cannot keep the process alive. It returns other writers unchanged.
func Abandonable(w io.Writer) io.Writer {
	if file, ok := w.(*os.File); ok {
		if info, err := file.Stat(); err == nil && !info.Mode().IsRegular() {
			return &abandonable{to: file}
		}
	}
	return w
}

type abandonable struct {
	to io.Writer

	mu        sync.Mutex
	piece     []byte // a copy, because an abandoned write keeps it
	abandoned *Signaled
}

func (a *abandonable) Write(p []byte) (written int, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.abandoned != nil {
		return 0, a.abandoned
	}
	for piece := range slices.Chunk(p, 64<<10) {
		a.piece = append(a.piece[:0], piece...)
		n, err := UnlessBlocked(func() (int, error) { return a.to.Write(a.piece) })
		if written += n; err != nil {
			errors.As(err, &a.abandoned)
			return written, err
		}
	}
	return written, nil
}
