package stores

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	kv "github.com/flotillakv/flotilla/kv/client"
)

// dialect is the way in which a client locks and commits. The fields after the first make the
// product's client send what other clients send.
type dialect struct {
	protocol kv.Protocol
	causal   bool // its prewrites have no new timestamp, so only the store's reads raise the commit time
	adamant  bool // its prewrites cannot fall back
	unforced bool // it locks at a new timestamp and without force, and releases all locks of a region at once
}

// translate changes a request of the product's client into one of the dialect.
func (d dialect) translate(r *tikvpb.BatchCommandsRequest_Request) {
	if q := r.GetPrewrite(); q != nil && d.causal {
		q.MinCommitTs = min(q.MinCommitTs, q.StartVersion+1)
	}
	if q := r.GetPrewrite(); q != nil && d.adamant {
		q.MaxCommitTs = 0
	}
	if q := r.GetPessimisticRollback(); q != nil && d.unforced {
		q.Keys = nil
	}
}

// lockUnforced serves a request for a forced lock by ordinary ones, which it repeats after a
// conflict. The client learns the time of the lock as that of a conflict.
func (p *txnProcess) lockUnforced(ctx context.Context, store int, r *tikvpb.BatchCommandsRequest_Request) (a *tikvpb.BatchCommandsResponse_Response, err error) {
	q := r.GetPessimisticLock()
	q.WakeUpMode, q.ReturnValues = kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeNormal, true
	for {
		if q.ForUpdateTs, err = p.timestamp(ctx, p.tasks, 0); err != nil {
			return nil, err
		}
		a, err = p.callStore(ctx, p.tasks, store, r)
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
