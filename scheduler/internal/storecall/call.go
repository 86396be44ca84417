package storecall

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
)

// maxParallel limits the running calls of one All or Some. It is high, because the stores that do
// not respond hold their places until the deadline.
const maxParallel = 256

// ErrNoStore is the result for a store that is unknown, removed, or has no address yet.
var ErrNoStore = errors.New("the store is not in the cluster")

// Conn is a connection to a store.
type Conn = grpc.ClientConnInterface

// Func calls one store. It must return when ctx ends, and must keep gRPC's status in its error.
type Func[T any] func(ctx context.Context, store uint64, conn Conn) (T, error)

// Result is the outcome of the call of one store.
type Result[T any] struct {
	Store uint64
	Value T
	Err   error
}

// All calls f for all stores that are not removed, and returns the results in the order of their
// ids. It returns within the time-out.
func All[T any](ctx context.Context, p *Pool, timeout time.Duration, f Func[T]) []Result[T] {
	return Some(ctx, p, slices.Sorted(maps.Keys(p.addresses())), timeout, f)
}

// Some is like All for the given stores. The results are in the same order.
func Some[T any](ctx context.Context, p *Pool, stores []uint64, timeout time.Duration, f Func[T]) []Result[T] {
	ctx, cancel := env.WithTimeout(ctx, p.o.Env, timeout)
	defer cancel()
	addrs, results := p.addresses(), make([]Result[T], len(stores))
	places := make(chan struct{}, maxParallel)
	var calls sync.WaitGroup
	for i, id := range stores {
		places <- struct{}{} // after the deadline, every call returns at once
		calls.Go(func() {
			defer func() { <-places }()
			results[i] = call(ctx, p, id, addrs[id], f)
		})
	}
	calls.Wait()
	return results
}

func call[T any](ctx context.Context, p *Pool, id uint64, addr string, f Func[T]) Result[T] {
	if addr == "" {
		return Result[T]{Store: id, Err: ErrNoStore}
	}

	conn, err := p.conns.AcquireAt(id, addr)
	if errors.Is(err, storeconn.ErrClosed) {
		err = errTermEnded
	}
	if err != nil {
		return Result[T]{Store: id, Err: err}
	}

	value, err := f(ctx, id, conn.ClientConn)
	conn.Release(storeconn.Unreachable(err))
	return Result[T]{Store: id, Value: value, Err: err}
}

// NotOffered reports whether a call failed because the store does not have the method. The store
// that students build in the course has only those of TiKV.
func NotOffered(err error) bool { return status.Code(err) == codes.Unimplemented }

// Why explains to a user why a call failed.
func Why(err error) string {
	switch s := status.Convert(err); s.Code() {
	case codes.Unimplemented:
		return "the store does not offer this call"
	case codes.DeadlineExceeded:
		return "the store did not respond in time"
	case codes.Unavailable:
		return "the scheduler cannot reach the store"
	case codes.PermissionDenied, codes.Unauthenticated:
		return "the store rejects the scheduler's certificate"
	default:
		return s.Message()
	}
}
