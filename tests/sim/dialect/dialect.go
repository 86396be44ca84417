package dialect

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	kv "github.com/flotillakv/flotilla/kv/client"
)

// Dialect is the way in which a client locks and commits. The fields after the first make the
// product's client send what other clients send.
type Dialect struct {
	Protocol kv.Protocol
	Causal   bool // its prewrites have no new timestamp, so only the store's reads raise the commit time
	Adamant  bool // its prewrites cannot fall back
	Unforced bool // it locks at a new timestamp and without force, and releases all locks of a region at once
}

// Translate changes a request of the product's client into one of the dialect.
func (d Dialect) Translate(r *tikvpb.BatchCommandsRequest_Request) {
	if q := r.GetPrewrite(); q != nil && d.Causal {
		q.MinCommitTs = min(q.MinCommitTs, q.StartVersion+1)
	}
	if q := r.GetPrewrite(); q != nil && d.Adamant {
		q.MaxCommitTs = 0
	}
	if q := r.GetPessimisticRollback(); q != nil && d.Unforced {
		q.Keys = nil
	}
}

// Lock sends r with call. An unforced dialect replaces a forced lock by ordinary ones, which it repeats
// after a conflict. The client learns the time of the lock as that of a conflict.
func (d Dialect) Lock(r *tikvpb.BatchCommandsRequest_Request, now func() (uint64, error),
	call func() (*tikvpb.BatchCommandsResponse_Response, error),
) (a *tikvpb.BatchCommandsResponse_Response, err error) {
	q := r.GetPessimisticLock()
	if !d.Unforced || q.WakeUpMode != kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock {
		return call()
	}
	q.WakeUpMode, q.ReturnValues = kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeNormal, true
	for {
		if q.ForUpdateTs, err = now(); err != nil {
			return nil, err
		}
		a, err = call()
		switch lock := a.GetPessimisticLock(); {
		case err != nil || lock.RegionError != nil:
			return a, err
		case len(lock.Errors) == 0:
			lock.Results = []*kvrpcpb.PessimisticLockKeyResult{{
				Type:  kvrpcpb.PessimisticLockKeyResultType_LockResultLockedWithConflict,
				Value: lock.Values[0], Existence: !lock.NotFounds[0], LockedWithConflictTs: q.ForUpdateTs,
			}}
			return a, nil
		case lock.Errors[0].Conflict == nil:
			return a, nil
		}
	}
}
