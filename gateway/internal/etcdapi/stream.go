package etcdapi

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

const (
	// A stream polls the store's state, because Head.Changed would wake every stream at every write.
	leaderCheckInterval = time.Second
	// leaderChecks is how many checks in a row must fail. Kubernetes lists all objects again when
	// its watches end, which a single failed round should not cause.
	leaderChecks = 2
)

// runStream runs the loops of a stream, and returns the result of the first that ends. It also
// returns when ctx ends, when the store is closed, or when the caller requires a leader and rounds
// keep failing.
//
// It does not wait for the loops, since only the handler's return unblocks gRPC's Send and Recv.
func runStream(ctx context.Context, store eventSource, loops ...func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	results := make(chan error, len(loops))
	for _, loop := range loops {
		go func() { results <- loop(ctx) }()
	}

	ticker := time.NewTicker(leaderCheckInterval)
	defer ticker.Stop()
	for failed := 0; failed < leaderChecks; {
		select {
		case err := <-results:
			return cmp.Or(context.Cause(ctx), err)
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}

		switch err := store.Head().Err; {
		case err == nil:
			failed = 0
		case errors.Is(err, rpctypes.ErrGRPCStopped):
			return err
		case requiresLeader(ctx):
			failed++
		}
	}
	return rpctypes.ErrGRPCNoLeader
}

// receiveAll passes a stream's requests to handle. A client that has closed its side of the stream
// still gets responses, so receiveAll then calls closed and waits for the end of ctx.
func receiveAll[Request any](
	ctx context.Context, recv func() (Request, error), handle func(Request), closed func(),
) error {
	for ctx.Err() == nil {
		switch r, err := recv(); {
		case errors.Is(err, io.EOF):
			closed()
			<-ctx.Done()
		case err != nil:
			return err
		default:
			handle(r)
		}
	}
	return ctx.Err()
}

// wakeup wakes one goroutine, now or at its next wait.
type wakeup chan struct{}

func newWakeup() wakeup { return make(wakeup, 1) }

func (w wakeup) signal() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// await waits until c delivers or is closed. It returns false if ctx ends first.
func await[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}
