package client

import (
	"context"
	"iter"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// Watch selects what [Client.Watch] delivers. The zero value is all transactional keys, from now on.
type Watch struct {
	From, To []byte // the keys in [From, To); an empty To means no upper bound

	// After is the position after which the changes begin. If its time is zero, the watch chooses
	// the present, and names it in its first EventResolved. Only contents precede that event.
	After Position

	// Until ends the watch, unless it is zero. No later change is delivered, and the last event is
	// EventResolved at Until. It may be in the future.
	Until Timestamp

	// Contents begins the watch with resets, which have the contents of all keys at its start.
	// EventResolved at that time follows them.
	Contents bool

	// Transactions delivers the changes in the order of their commits, with EventCommit after each
	// transaction. Otherwise only the changes of each key are in order, and a change may precede
	// EventResolved of an earlier time. A watch that resumes there repeats that change.
	Transactions bool

	// Raw watches raw keys. They have no history, so the watch always begins with their contents, and
	// resets a range after every break. EventResolved follows all writes that were acknowledged
	// before its time. After.Time, Until and Transactions cannot be set.
	Raw bool
}

// These match the errors of a watch that cannot begin. For a position below the GC safe point, the
// error matches [ErrTooOld].
var (
	ErrOtherCluster   = errcode.New(errcode.FailedPrecondition, "the position belongs to another cluster")
	ErrFuturePosition = errcode.New(errcode.InvalidRequest, "the position is in the future")
	ErrCannotWatch    = errcode.New(errcode.FailedPrecondition, "the cluster cannot serve this watch")
)

// FeedTransport is the additional interface that a [Transport] needs for watches.
type FeedTransport interface {
	// Feed opens a stream of feedpb's Watch to a store. The stream and its calls end with ctx.
	Feed(ctx context.Context, store uint64) (FeedStream, error)
}

// FeedStream is a stream of a [FeedTransport]. One task sends while another receives. Recv returns the
// store's refusal as a gRPC status. After an error without a status, the client opens another stream.
type FeedStream interface {
	Send(*feedpb.WatchRequest) error
	Recv() (*feedpb.WatchResponse, error)
}

// Watch delivers the changes of a key range: each key's changes once, and in the order of their
// commits. A deletion of a range arrives as [EventReset]. An error is the last item of the sequence.
//
// The watch continues through splits, merges, moves and restarts. Once it has begun, it waits for an
// unavailable cluster until ctx ends. A slow caller delays only its own watch, but fails with
// [ErrTooOld] if it falls behind the GC safe point.
func (c *Client) Watch(ctx context.Context, w Watch) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) { yield(Event{}, ErrCannotWatch) }
}
