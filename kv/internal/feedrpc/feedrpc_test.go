package feedrpc

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/feed"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// The tests of whole streams are in tests/watches and tests/keyspaces.

func TestAUserLeavesStreamsToOthers(t *testing.T) {
	s := streamLimiter{limit: 16, byUser: map[string]int{}}
	takeAll := func(user string) (taken int) {
		for s.acquire(user) == nil {
			taken++
		}
		require.Equal(t, codes.ResourceExhausted, status.Code(s.acquire(user)))
		return taken
	}
	require.Equal(t, []int{8, 4, 4, 0}, []int{takeAll("shop"), takeAll("blog"), takeAll(""), takeAll("wiki")})
	s.release("shop")
	require.Equal(t, []int{0, 1}, []int{takeAll("shop"), takeAll("wiki")})
}

func TestOutboxDropsTheOldestWhenMemoryIsShort(t *testing.T) {
	o, began := outbox{limit: 80}, time.Now()
	var dropped []int
	var removals []func()
	fill := func(to int) {
		for i := len(removals); i < to; i++ {
			removals = append(removals, o.add(1000, began, func() { dropped = append(dropped, i) }))
		}
	}
	fill(3)
	require.True(t, o.reclaim(true, began.Add(time.Hour)))
	fill(4)
	require.False(t, o.reclaim(true, began))
	require.True(t, o.reclaim(false, began))
	fill(8)
	require.False(t, o.reclaim(false, began.Add(maxUnreadTime-1)))
	require.Empty(t, dropped)

	removals[1]()
	require.True(t, o.reclaim(true, began.Add(maxUnreadTime)))
	require.Equal(t, []int{0, 2, 3, 4}, dropped)
	for _, remove := range removals {
		remove()
	}
	require.Zero(t, o.size())
}

func TestFirstRequestNeverComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := awaitFirst(t.Context(), func() (*feedpb.WatchRequest, error) {
			<-t.Context().Done()
			return nil, io.ErrClosedPipe
		})
		require.Equal(t, errNoRequest, err)
	})
}

func TestStatusCodes(t *testing.T) {
	for err, want := range map[error]codes.Code{
		&request.TooOld{Asked: 1, Floor: 2}:                      codes.OutOfRange,
		context.DeadlineExceeded:                                 codes.Unavailable,
		feed.ErrWrongKind:                                        codes.FailedPrecondition,
		fmt.Errorf("%w: ranges", feed.ErrFull):                   codes.ResourceExhausted,
		status.Error(codes.PermissionDenied, "by the scheduler"): codes.Unavailable,
	} {
		require.Equal(t, want, status.Code(statusOf(err)), err)
	}
}
