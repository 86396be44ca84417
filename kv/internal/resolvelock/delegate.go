package resolvelock

import (
	"context"
	"errors"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/env"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// maxDelegations limits the delegated resolutions that have their own connections at once.
const maxDelegations = 16

// NewDelegate returns a store's server.DelegateFunc. Its errors leave out their causes, which may
// name the keys of other keyspaces.
func NewDelegate(o Options) func(context.Context, []*kvrpcpb.LockInfo) (bool, error) {
	turns := env.NewSlots(env.Real(), maxDelegations)

	return func(ctx context.Context, infos []*kvrpcpb.LockInfo) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
		defer cancel()
		if turns.Acquire(ctx) != nil {
			return false, &region.Busy{Reason: "many other locks wait to be resolved"}
		}
		defer turns.Release()

		locks := make([]kv.Lock, len(infos))
		for i, l := range infos {
			locks[i] = lockOf(l)
		}

		c := o.newClient()
		defer c.Close()
		alive, err := c.ResolveLocks(ctx, locks)
		if err == nil {
			return alive > 0, nil
		}

		start := infos[0].LockVersion
		o.Logger.Debug("locks could not be resolved for a client", "start", start, "err", err)
		if errors.Is(err, kv.ErrConflict) || errors.As(err, new(*kv.Refused)) {
			return false, request.Invalidf("the locks of transaction %d cannot be resolved: "+
				"ask an administrator to run flotilla txn end", start)
		}
		return false, &region.Busy{Reason: "the store cannot find out the outcome of a transaction: see flotilla status"}
	}
}
