package command

import (
	"context"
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
