package etcdstore

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// WasStopped reports whether the source of a standby had stopped serving a keyspace at the moment that
// the standby has copied. recovery is the keyspace's field RecoveredAt in the source's catalog.
func WasStopped(ctx context.Context, kv *client.Client, recovery client.Timestamp) (bool, error) {
	h, readable, err := readHistory(ctx, kv)
	return err == nil && (!readable || h.firstEvent == unfinished || h.suspended || h.endedBy(recovery)), err
}

// Promote prepares a standby's copy of a keyspace for the gateways, and returns the revision at which
// its history starts again. It reads only the leases and the last entries, and can be repeated.
//
// The revision is 0 if the source could not serve the keyspace either, which then stays out of service.
// See WasStopped for recovery. ahead says how far the source's clock is ahead of the standby's timestamps.
// Promote leaves CheckClocks to its caller.
func Promote(ctx context.Context, kv *client.Client, recovery client.Timestamp, ahead time.Duration) (revision int64, err error) {
	stopped, err := WasStopped(ctx, kv, recovery)
	switch {
	case err != nil:
	case stopped: // this cluster's own standby will not learn of the recovery
		err = updateHistory(ctx, kv, func(tx *client.Tx, st *state) error {
			if h := st.base.history; st.revision != 0 && h.firstEvent != unfinished && !h.suspended {
				return putSuspended(tx, h)
			}
			return nil
		})
	default:
		if err = renewCopiedLeases(ctx, kv); err == nil {
			revision, err = restart(ctx, kv, ahead)
		}
	}

	// One keyspace that cannot be served must not keep all others closed.
	if IsIncomplete(err) || IsDamaged(err) || stopped && isUnservable(err) {
		return 0, nil
	}
	return revision, err
}
