package wire

import (
	"math"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// Transactional commands are safe to repeat after an unknown outcome, so their writes
// methods return false.

// Get reads a key at a timestamp.
type Get struct {
	Key    []byte
	At     uint64
	Passed []uint64

	KeepOverdue bool // see readContext
}

func (*Get) Name() string { return "get" }
func (*Get) writes() bool { return false }
func (c *Get) bytes() int { return Overhead + len(c.Key) }

func (c *Get) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	m := new(struct { // see raw.go
		wrapper tikvpb.BatchCommandsRequest_Request
		kind    tikvpb.BatchCommandsRequest_Request_Get
		body    kvrpcpb.GetRequest
	})
	m.body.Context, m.body.Key, m.body.Version = readContext(ctx, c.Passed, c.KeepOverdue), c.Key, c.At
	m.body.NeedCommitTs = true
	m.kind.Get = &m.body
	m.wrapper.Cmd = &m.kind
	return &m.wrapper
}

// BatchGet reads keys at a timestamp.
type BatchGet struct {
	Keys   [][]byte
	Size   int
	At     uint64
	Passed []uint64

	KeepOverdue bool // see readContext
}

func (*BatchGet) Name() string { return "batch get" }
func (*BatchGet) writes() bool { return false }
func (c *BatchGet) bytes() int { return c.Size }

func (c *BatchGet) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.BatchGetRequest{Context: readContext(ctx, c.Passed, c.KeepOverdue), Keys: c.Keys, Version: c.At, NeedCommitTs: true}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_BatchGet{BatchGet: body}}
}

// Scan reads a page of keys at a timestamp.
type Scan struct {
	RawScan
	At           uint64
	Passed       []uint64
	IgnoresLocks bool
	KeepOverdue  bool   // see readContext
	Commits      bool   // the pairs get their commit timestamps
	Heads        bool   // see scanopts.Options
	Skip         uint64 // likewise
}

func (c *Scan) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	if c.IgnoresLocks {
		ctx = new(*ctx)
		ctx.IsolationLevel = kvrpcpb.IsolationLevel_RC
	}
	body := &kvrpcpb.ScanRequest{
		Context: readContext(ctx, c.Passed, c.KeepOverdue), Version: c.At,
		StartKey: c.Start, EndKey: c.End, Limit: c.Limit, Reverse: c.Reverse, KeyOnly: c.KeyOnly,
	}
	fields := extpb.ScanRequest(body)
	*fields = c.fields()
	if c.Commits {
		extpb.Unshare(fields).AddNeedCommitTs(true)
	}
	if c.Heads {
		extpb.Unshare(fields).AddHeads(true)
	}
	if c.Skip > 0 {
		extpb.Unshare(fields).AddSkip(c.Skip)
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Scan{Scan: body}}
}

// readContext returns the context of a read that ignores the locks of the passed transactions. With
// keepOverdue, the read returns keys that are long past their deadlines instead of waiting.
func readContext(ctx *kvrpcpb.Context, passed []uint64, keepOverdue bool) *kvrpcpb.Context {
	if len(passed) == 0 && !keepOverdue {
		return ctx
	}
	changed := *ctx
	changed.ResolvedLocks = passed
	if keepOverdue {
		extpb.Unshare(extpb.Context(&changed)).AddKeepOverdue(true)
	}
	return &changed
}

// Lock asks for pessimistic locks.
type Lock struct {
	Keys    [][]byte
	Primary []byte
	Start   uint64
	TTL     time.Duration // from start
	First   bool          // the transaction holds no lock, so it cannot be part of a deadlock
	Wait    time.Duration
	Force   bool // lock the only key even if it has a newer commit, and return its value
}

func (*Lock) Name() string { return "lock" }
func (*Lock) writes() bool { return false }
func (c *Lock) bytes() int { return sizeOf(c.Keys) + len(c.Primary) }

func (c *Lock) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.PessimisticLockRequest{
		Context: ctx, PrimaryLock: c.Primary, StartVersion: c.Start, ForUpdateTs: c.Start,
		LockTtl: uint64(c.TTL.Milliseconds()), IsFirstLock: c.First, WaitTimeout: -1,
	}
	for _, key := range c.Keys {
		body.Mutations = append(body.Mutations, &kvrpcpb.Mutation{Op: kvrpcpb.Op_PessimisticLock, Key: key})
	}
	if c.Wait > 0 { // rounded up, because 0 is the store's default
		body.WaitTimeout = (c.Wait + time.Millisecond - 1).Milliseconds()
	}
	if c.Force {
		body.WakeUpMode, body.ReturnValues = kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock, true
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_PessimisticLock{PessimisticLock: body}}
}

// Release removes pessimistic locks. It leaves other locks alone, and writes no record.
type Release struct {
	Keys  [][]byte // not empty, which would mean the whole region
	Start uint64
}

func (*Release) Name() string { return "release lock" }
func (*Release) writes() bool { return false }
func (c *Release) bytes() int { return sizeOf(c.Keys) }

func (c *Release) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.PessimisticRollbackRequest{Context: ctx, Keys: c.Keys, StartVersion: c.Start, ForUpdateTs: math.MaxUint64}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_PessimisticRollback{PessimisticRollback: body}}
}

// Prewrite locks keys with their new values, or commits them in one phase.
type Prewrite struct {
	Mutations []*kvrpcpb.Mutation
	Size      int
	Primary   []byte
	Start     uint64
	TTL       time.Duration
	Again     bool // a store may have received it before

	OnePhase, Async      bool
	Secondaries          [][]byte
	MinCommit, MaxCommit uint64
	ForUpdate            uint64   // 0 for an optimistic transaction
	Locks                []uint64 // the for_update_ts of each mutation's pessimistic lock
}

func (*Prewrite) Name() string { return "prewrite" }
func (*Prewrite) writes() bool { return false }
func (c *Prewrite) bytes() int { return c.Size }

func (c *Prewrite) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	if c.Again {
		changed := *ctx
		changed.IsRetryRequest = true
		ctx = &changed
	}
	m := new(struct { // see raw.go
		wrapper tikvpb.BatchCommandsRequest_Request
		kind    tikvpb.BatchCommandsRequest_Request_Prewrite
		body    kvrpcpb.PrewriteRequest
	})
	m.body = kvrpcpb.PrewriteRequest{
		Context:        ctx,
		Mutations:      c.Mutations,
		PrimaryLock:    c.Primary,
		StartVersion:   c.Start,
		LockTtl:        uint64(c.TTL.Milliseconds()),
		TxnSize:        uint64(len(c.Mutations)),
		TryOnePc:       c.OnePhase,
		UseAsyncCommit: c.Async,
		Secondaries:    c.Secondaries,
		MinCommitTs:    c.MinCommit,
		MaxCommitTs:    c.MaxCommit,
		ForUpdateTs:    c.ForUpdate,
	}
	for i, forUpdate := range c.Locks {
		m.body.PessimisticActions = append(m.body.PessimisticActions, kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK)
		m.body.ForUpdateTsConstraints = append(m.body.ForUpdateTsConstraints,
			&kvrpcpb.PrewriteRequest_ForUpdateTSConstraint{Index: uint32(i), ExpectedForUpdateTs: forUpdate})
	}
	m.kind.Prewrite = &m.body
	m.wrapper.Cmd = &m.kind
	return &m.wrapper
}

// Commit commits prewritten keys.
type Commit struct {
	Keys          [][]byte
	Start, Commit uint64
}

func (*Commit) Name() string { return "commit" }
func (*Commit) writes() bool { return false }
func (c *Commit) bytes() int { return sizeOf(c.Keys) }

func (c *Commit) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	m := new(struct { // see raw.go
		wrapper tikvpb.BatchCommandsRequest_Request
		kind    tikvpb.BatchCommandsRequest_Request_Commit
		body    kvrpcpb.CommitRequest
	})
	m.body = kvrpcpb.CommitRequest{Context: ctx, Keys: c.Keys, StartVersion: c.Start, CommitVersion: c.Commit}
	m.kind.Commit, m.wrapper.Cmd = &m.body, &m.kind
	return &m.wrapper
}

// Rollback ends a transaction on keys permanently.
type Rollback struct {
	Keys  [][]byte
	Start uint64
}

func (*Rollback) Name() string { return "roll back" }
func (*Rollback) writes() bool { return false }
func (c *Rollback) bytes() int { return sizeOf(c.Keys) }

func (c *Rollback) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.BatchRollbackRequest{Context: ctx, Keys: c.Keys, StartVersion: c.Start}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_BatchRollback{BatchRollback: body}}
}

// Resolve ends the locks of a finished transaction.
type Resolve struct {
	Keys          [][]byte
	Start, Commit uint64 // commit is 0 for a rollback
	Decided       bool   // a secondary key is committed at that time
}

func (*Resolve) Name() string { return "resolve lock" }
func (*Resolve) writes() bool { return false }
func (c *Resolve) bytes() int { return sizeOf(c.Keys) }

func (c *Resolve) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.ResolveLockRequest{Context: ctx, Keys: c.Keys, StartVersion: c.Start, CommitVersion: c.Commit}
	if c.Decided {
		extpb.ResolveLockRequest(body).AddDecided(true)
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_ResolveLock{ResolveLock: body}}
}

// Delegate is like Resolve, but the store finds out whether and how the transaction has finished.
type Delegate struct {
	Keys  [][]byte
	Start uint64
}

func (*Delegate) Name() string { return "resolve lock" }
func (*Delegate) writes() bool { return false }
func (c *Delegate) bytes() int { return sizeOf(c.Keys) }

func (c *Delegate) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.ResolveLockRequest{Context: ctx, Keys: c.Keys}
	extpb.ResolveLockRequest(body).AddDelegatedStart(c.Start)
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_ResolveLock{ResolveLock: body}}
}

// Check asks for the status of a transaction at its primary key.
type Check struct {
	Primary []byte
	Start   uint64
	Reader  uint64
	Now     uint64
	Expired bool // the store rolls the transaction back if it finds no trace of it

	TwoPhases bool // the store treats a lock of async commit like any other

	// Pessimistic says that a pessimistic lock has named Primary. That key may no longer be the
	// transaction's primary key, so the answer is only good for removing pessimistic locks.
	Pessimistic bool
}

func (*Check) Name() string { return "check transaction" }
func (*Check) writes() bool { return false }
func (c *Check) bytes() int { return Overhead + len(c.Primary) }

func (c *Check) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.CheckTxnStatusRequest{
		Context:            ctx,
		PrimaryKey:         c.Primary,
		LockTs:             c.Start,
		CallerStartTs:      c.Reader,
		CurrentTs:          c.Now,
		RollbackIfNotExist: c.Expired,
		ForceSyncCommit:    c.TwoPhases,
		VerifyIsPrimary:    true,

		ResolvingPessimisticLock: c.Pessimistic,
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_CheckTxnStatus{CheckTxnStatus: body}}
}

// CheckSecondaries asks for the locks of an async commit.
type CheckSecondaries struct {
	Keys  [][]byte
	Start uint64
}

func (*CheckSecondaries) Name() string { return "check secondary locks" }
func (*CheckSecondaries) writes() bool { return false }
func (c *CheckSecondaries) bytes() int { return sizeOf(c.Keys) }

func (c *CheckSecondaries) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.CheckSecondaryLocksRequest{Context: ctx, Keys: c.Keys, StartVersion: c.Start}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_CheckSecondaryLocks{CheckSecondaryLocks: body}}
}

// Heartbeat extends the life of a primary lock.
type Heartbeat struct {
	Primary []byte
	Start   uint64
	TTL     uint64 // milliseconds from start
}

func (*Heartbeat) Name() string { return "heartbeat" }
func (*Heartbeat) writes() bool { return false }
func (c *Heartbeat) bytes() int { return Overhead + len(c.Primary) }

func (c *Heartbeat) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.TxnHeartBeatRequest{Context: ctx, PrimaryLock: c.Primary, StartVersion: c.Start, AdviseLockTtl: c.TTL}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_TxnHeartBeat{TxnHeartBeat: body}}
}

func sizeOf(keys [][]byte) int {
	size := Overhead
	for _, k := range keys {
		size += len(k)
	}
	return size
}
