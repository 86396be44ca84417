package txnwire

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// Unsupported means that a request asks for something that this version does not offer.
type Unsupported struct{ What string }

func (e *Unsupported) Error() string { return e.What + " is not offered" }

// Read returns the parameters of a read at a timestamp, with the locks that its client has resolved.
// A lock has no commit time, so a read that wants those does not read through locks.
func Read(c *kvrpcpb.Context, at uint64, commits bool) txn.Read {
	r := txn.Read{At: at, Resolved: c.GetResolvedLocks(), ReadCommitted: c.GetIsolationLevel() == kvrpcpb.IsolationLevel_RC}
	r.NewestOnly = c.GetIsolationLevel() == kvrpcpb.IsolationLevel_RCCheckTS
	r.Current = !c.GetStaleRead() && !extpb.Context(c).KeepOverdue()
	// The protocol does not say how large a message a client accepts. client-go accepts any size,
	// and sets this field in every request. kv/client does neither: it relies on a refusal to ask
	// for fewer rows.
	r.AnySize = c.GetMaxExecutionDurationMs() != 0
	if !commits {
		r.Committed = c.GetCommittedLocks()
	}
	return r
}

// Prewrite returns the prewrite of a request.
func Prewrite(req *kvrpcpb.PrewriteRequest) (p percolator.Prewrite, err error) {
	if len(req.TxnFileChunks) > 0 {
		return p, &Unsupported{What: "a transaction in files"}
	}
	p = percolator.Prewrite{
		Retry: req.Context.GetIsRetryRequest(),
		Start: req.StartVersion, Primary: req.PrimaryLock, TTL: req.LockTtl, TxnSize: req.TxnSize, MinCommit: req.MinCommitTs,
		Assert: req.AssertionLevel != kvrpcpb.AssertionLevel_Off, Unchecked: req.SkipConstraintCheck,
		Mutations: make([]percolator.Mutation, len(req.Mutations)), MaxCommit: req.MaxCommitTs,
	}
	if req.TryOnePc {
		p.Protocol = percolator.OnePhase
	} else if req.UseAsyncCommit {
		p.Protocol, p.Secondaries = percolator.Async, req.Secondaries
	}
	for i, m := range req.Mutations {
		op, known := ops[m.GetOp()]
		if !known {
			return p, wrongOp(m.GetOp(), "prewritten")
		}
		p.Mutations[i] = percolator.Mutation{Op: op, Key: m.GetKey(), Value: m.GetValue(), Assertion: percolator.Assertion(m.GetAssertion())}
		if m.GetOp() == extpb.OpExpiringPut {
			put := &p.Mutations[i]
			put.Deadline, put.TTL = extpb.Mutation(m).Deadline(), extpb.Mutation(m).TimeToLive()
			if put.Deadline == 0 && put.TTL == 0 {
				return p, request.Invalidf("an expiring put has neither a deadline nor a time to live")
			}
		}
	}
	err = addPessimistic(&p, req)
	return p, err
}

// Resolutions returns the outcomes that a request names. client-rust's cleanup may name none.
func Resolutions(req *kvrpcpb.ResolveLockRequest) []txn.Resolution {
	if one := (txn.Resolution{Start: req.StartVersion, Commit: req.CommitVersion}); len(req.TxnInfos) == 0 && one != (txn.Resolution{}) {
		return []txn.Resolution{one}
	}
	ended := make([]txn.Resolution, len(req.TxnInfos))
	for i, t := range req.TxnInfos {
		ended[i] = txn.Resolution{Start: t.GetTxn(), Commit: t.GetStatus()}
	}
	return ended
}

var ops = map[kvrpcpb.Op]percolator.Op{
	kvrpcpb.Op_Put:            percolator.Put,
	kvrpcpb.Op_Del:            percolator.Delete,
	kvrpcpb.Op_Lock:           percolator.LockOnly,
	kvrpcpb.Op_Insert:         percolator.Insert,
	kvrpcpb.Op_CheckNotExists: percolator.CheckNotExists,
	extpb.OpExpiringPut:       percolator.Put,
}
