package resolvelock

import (
	"context"
	"errors"
	"log/slog"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/env"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The limits of the resolutions and of the searches that run at once. They are separate so that
// searches, which may visit many regions, delay no resolution.
const maxDelegations, maxSearches = 64, 4

// A Delegate resolves locks for the users who may not decide transactions. Its errors leave out
// their causes, which may name the keys of other keyspaces.
//
// Readers need it whenever they overtake a commit, so it keeps the connections that it has opened.
type Delegate struct {
	logger                *slog.Logger
	client                *kv.Client
	resolutions, searches *env.Slots
}

// NewDelegate returns a Delegate that works until ctx ends. It starts one task with spawn.
func NewDelegate(ctx context.Context, spawn func(func()), o Options) *Delegate {
	d := &Delegate{
		logger: o.Logger, client: o.newClient(),
		resolutions: env.NewSlots(env.Real(), maxDelegations), searches: env.NewSlots(env.Real(), maxSearches),
	}
	spawn(func() {
		<-ctx.Done()
		d.client.Close()
	})
	return d
}

var (
	errManyDelegations = &region.Busy{Reason: "many other locks wait to be resolved"}
	errNoOutcome       = &region.Busy{Reason: "the store cannot find out the outcome of a transaction: see flotilla status"}
)

// Resolve implements server.DelegateFunc.
func (d *Delegate) Resolve(ctx context.Context, infos []*kvrpcpb.LockInfo) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	if d.resolutions.Acquire(ctx) != nil {
		return false, errManyDelegations
	}
	defer d.resolutions.Release()

	locks := make([]kv.Lock, len(infos))
	for i, l := range infos {
		locks[i] = lockOf(l)
	}

	alive, err := d.client.Internal().ResolveLocks(ctx, locks)
	if err == nil {
		return alive > 0, nil
	}

	start := infos[0].LockVersion
	d.logger.Debug("locks could not be resolved for a client", "start", start, "err", err)
	if errors.Is(err, kv.ErrConflict) || errors.As(err, new(*kv.Refused)) {
		return false, request.Invalidf("the locks of transaction %d cannot be resolved: "+
			"ask an administrator to run flotilla txn end", start)
	}
	return false, errNoOutcome
}

// FindLock implements server.Options.FindLock. The result has only the fields that Resolve needs.
func (d *Delegate) FindLock(ctx context.Context, start uint64, from, to []byte) (*kvrpcpb.LockInfo, error) {
	if d.searches.Acquire(ctx) != nil {
		return nil, errManyDelegations
	}
	defer d.searches.Release()

	for l, err := range d.client.Locks(ctx, from, to, kv.Timestamp(start)) {
		if err != nil {
			d.logger.Debug("locks could not be listed for a client", "start", start, "err", err)
			return nil, errNoOutcome
		}
		if uint64(l.Start) == start && !l.Pessimistic {
			ttl := uint64(l.Expires.Sub(l.Start.Time()).Milliseconds())
			return &kvrpcpb.LockInfo{Key: l.Key, PrimaryLock: l.Primary, LockVersion: start, LockTtl: ttl}, nil
		}
	}
	return nil, nil
}

// History reads the lock and the versions of any key of the cluster. It is for the store's own
// decisions, so its error must not reach a user.
func (d *Delegate) History(ctx context.Context, key []byte) (kv.History, error) {
	return d.client.History(ctx, key)
}
