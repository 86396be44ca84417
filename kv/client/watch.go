package client

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client/internal/changes"
	"github.com/flotillakv/flotilla/kv/client/internal/watch"
)

// Watch selects what [Client.Watch] delivers. The zero value is all transactional keys, from now on.
type Watch struct {
	From, To []byte // the keys in [From, To); an empty To means no upper bound

	// After is the position after which the changes begin. If its time is zero, the watch chooses
	// the present, and names it in its first EventResolved. If it belongs to another keyspace, such as
	// a dropped one with the same name, the watch begins with resets, as with Contents.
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
	//
	// The watch buffers about 64 MiB, plus the largest transaction. It reads a longer past in
	// several passes, for each of which the stores scan the range again.
	Transactions bool

	// Raw watches raw keys. They have no history, so the watch always begins with their contents, and
	// resets a range after every break. EventResolved follows all writes that were acknowledged
	// before its time. After.Time, Until and Transactions cannot be set.
	Raw bool
}

// These match the errors of a watch that cannot begin. For a position below the GC safe point, the
// error matches [ErrTooOld].
var (
	ErrOtherCluster   = watch.ErrOtherCluster   // the position belongs to another cluster
	ErrFuturePosition = watch.ErrFuturePosition // it is over a second ahead of the scheduler's clock
	ErrCannotWatch    = watch.ErrCannotWatch    // a member runs an earlier release, or TiKV
)

// Watch delivers the changes of a key range: each key's changes once, and in the order of their
// commits. A deletion of a range arrives as [EventReset]. So does the loss of delivered changes, as
// when all disks go back to an older copy. An error is the last item of the sequence.
//
// The watch continues through splits, merges, moves and restarts. Once it has begun, it waits for an
// unavailable cluster until ctx ends. A slow caller delays only its own watch, but fails with
// [ErrTooOld] if it falls behind the GC safe point.
//
// The client of a pair continues at the other site with resets, which have the present contents. It
// also begins with resets if Watch.After is from the other site, or from before the last promotion.
func (c *Client) Watch(ctx context.Context, w Watch) iter.Seq2[Event, error] {
	if c.pair != nil {
		return func(yield func(Event, error) bool) { c.pair.watch(ctx, w, yield) }
	}
	return func(yield func(Event, error) bool) {
		running, cancel := either(ctx, c.ctx)
		defer cancel()
		err := c.watch(running, w, yield)
		if reason, ok := errors.AsType[watch.Refused](err); ok {
			err = &Refused{Op: "watch", Reason: string(reason)}
		} else if u, ok := errors.AsType[*watch.Unavailable](err); ok {
			err = &Unavailable{Op: "watch", Took: u.Took, Cause: u.Cause}
		} else if err != nil && err == running.Err() {
			err = &Canceled{Op: "watch", Cause: err}
		}
		if err != nil {
			yield(Event{}, closedError(c.ctx, err))
		}
	}
}

func (c *Client) watch(ctx context.Context, w Watch, yield func(Event, error) bool) error {
	mode := keyspace.Txn
	if w.Raw {
		mode = keyspace.Raw
	}
	in, err := c.keys(ctx, mode)
	if err != nil {
		return err
	}
	what := changes.Options{After: uint64(w.After.Time), Until: uint64(w.Until), Contents: w.Contents, Transactions: w.Transactions, Raw: w.Raw}
	what.Start, what.End = in.Range(w.From, w.To)

	// The caller has the keys of another keyspace, and the stores know no changes that remove them.
	var replacedAt Timestamp
	if w.After.Time != 0 && c.scope.IsForeign(w.After.Keyspace, w.After.Time.Time()) {
		what.Contents = true
		replacedAt = max(w.After.Time, TimestampOf(time.Unix(c.scope.Keyspace().CreatedAt, 0)))
	}
	deliver := func(from changes.Event, cluster uint64) bool {
		e := eventOf(in, from, cluster, c.scope.ID())
		if e.Kind == EventReset {
			e.DeletedAt = max(e.DeletedAt, replacedAt)
		}
		return yield(e, nil)
	}

	return watch.Run(ctx, watch.Config{
		Options: what, AfterCluster: w.After.Cluster, ClusterID: c.options.ClusterID, V2: c.scope.V2(in), AllKeyspaces: c.options.AllKeyspaces,
		Budget: c.options.Budget, Cluster: watched{c}, Keys: in, Regions: c.regions, Env: c.options.Env, Logger: c.options.Logger,
		KeyspaceID: c.scope.ID(), IsFinal: func(err error) bool { return errors.As(err, new(*Refused)) },
	}, deliver)
}
