package survivor

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Fence keeps the newest notice that a client of the schedulers has received. The zero value has
// none. It is safe for concurrent use.
type Fence struct {
	notice atomic.Pointer[Notice]

	learning sync.Mutex
	save     func(Notice) error // nil unless the client is a store
	saved    string
}

// Keep begins with a saved notice, and passes each change to save until that succeeds. Call it before
// any other method.
func (f *Fence) Keep(saved Notice, save func(Notice) error) {
	f.notice.Store(&saved)
	f.save, f.saved = save, saved.Encode()
}

func (f *Fence) current() Notice {
	if n := f.notice.Load(); n != nil {
		return *n
	}
	return Notice{}
}

// Lost reports whether a store was declared lost. It does not block.
func (f *Fence) Lost(store uint64) bool { return slices.Contains(f.current().Stores, store) }

// DialOption applies the fence to a connection to a scheduler.
func (f *Fence) DialOption() grpc.DialOption { return grpc.WithChainUnaryInterceptor(f.intercept) }

func (f *Fence) intercept(
	ctx context.Context, method string, req, resp any, conn *grpc.ClientConn, next grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	list, ok := resp.(*pdpb.GetMembersResponse)
	if !ok {
		return next(ctx, method, req, resp, conn, options...)
	}

	if known := f.current(); f.save != nil && len(known.Members) > 0 {
		ctx = metadata.AppendToOutgoingContext(ctx, Header, known.Encode())
	}
	var header metadata.MD
	if err := next(ctx, method, req, resp, conn, append(slices.Clip(options), grpc.Header(&header))...); err != nil {
		return err
	}

	theirs := NoticeIn(header)
	theirs.Cluster = list.GetHeader().GetClusterId()
	if leader := list.GetLeader().GetName(); f.current().Excludes(leader, theirs) {
		return status.Errorf(codes.Unavailable, "scheduler %s was declared lost in a recovery: switch it off", leader)
	}

	// An endpoint may lead to another cluster, whose stores have the same ids.
	asked, _ := req.(*pdpb.GetMembersRequest)
	if !theirs.Empty() && theirs.Cluster == asked.GetHeader().GetClusterId() {
		f.learn(theirs)
	}
	return nil
}

func (f *Fence) learn(next Notice) {
	f.learning.Lock()
	defer f.learning.Unlock()

	known := f.current()
	if next.Generation < known.Generation {
		return
	}

	// Only the leader lists stores, and only until their tombstones are removed.
	stores := slices.Concat(known.Stores, next.Stores)
	slices.Sort(stores)
	next.Stores = newest(slices.Compact(stores))
	f.notice.Store(&next)

	if text := next.Encode(); f.save != nil && text != f.saved && f.save(next) == nil {
		f.saved = text
	}
}
