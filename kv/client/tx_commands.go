package client

import (
	"math"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/proto/decided"
)

// Transactional commands are safe to repeat after an unknown outcome, so their writes
// methods return false.

type txGetCommand struct {
	key    []byte
	at     uint64
	passed []uint64
}

func (*txGetCommand) name() string { return "get" }
func (*txGetCommand) writes() bool { return false }
func (c *txGetCommand) bytes() int { return overhead + len(c.key) }

func (c *txGetCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	m := new(struct { // see commands.go
		wrapper tikvpb.BatchCommandsRequest_Request
		kind    tikvpb.BatchCommandsRequest_Request_Get
		body    kvrpcpb.GetRequest
	})
	m.body.Context, m.body.Key, m.body.Version = passing(ctx, c.passed), c.key, c.at
	m.kind.Get = &m.body
	m.wrapper.Cmd = &m.kind
	return &m.wrapper
}

type txBatchGetCommand struct {
	keys   [][]byte
	size   int
	at     uint64
	passed []uint64
}

func (*txBatchGetCommand) name() string { return "batch get" }
func (*txBatchGetCommand) writes() bool { return false }
func (c *txBatchGetCommand) bytes() int { return c.size }

func (c *txBatchGetCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.BatchGetRequest{Context: passing(ctx, c.passed), Keys: c.keys, Version: c.at}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_BatchGet{BatchGet: body}}
}

type txScanCommand struct {
	scanCommand
	at           uint64
	passed       []uint64
	ignoresLocks bool
}

func (c *txScanCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	if c.ignoresLocks {
		ctx = new(*ctx)
		ctx.IsolationLevel = kvrpcpb.IsolationLevel_RC
	}
	body := &kvrpcpb.ScanRequest{
		Context: passing(ctx, c.passed), Version: c.at,
		StartKey: c.start, EndKey: c.end, Limit: c.limit, Reverse: c.reverse, KeyOnly: c.keyOnly,
		XXX_unrecognized: pageLimit,
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Scan{Scan: body}}
}

// passing returns the context of a read that ignores the locks of some transactions.
func passing(ctx *kvrpcpb.Context, transactions []uint64) *kvrpcpb.Context {
	if len(transactions) == 0 {
		return ctx
	}
	changed := *ctx
	changed.ResolvedLocks = transactions
	return &changed
}

// lockCommand asks for pessimistic locks.
type lockCommand struct {
	keys    [][]byte
	primary []byte
	start   uint64
	ttl     time.Duration // from start
	first   bool          // the transaction holds no lock, so it cannot be part of a deadlock
	wait    time.Duration
	force   bool // lock the only key even if it has a newer commit, and return its value
}

func (*lockCommand) name() string { return "lock" }
func (*lockCommand) writes() bool { return false }
func (c *lockCommand) bytes() int { return sizeOf(c.keys) + len(c.primary) }

func (c *lockCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.PessimisticLockRequest{
		Context: ctx, PrimaryLock: c.primary, StartVersion: c.start, ForUpdateTs: c.start,
		LockTtl: uint64(c.ttl.Milliseconds()), IsFirstLock: c.first, WaitTimeout: -1,
	}
	for _, key := range c.keys {
		body.Mutations = append(body.Mutations, &kvrpcpb.Mutation{Op: kvrpcpb.Op_PessimisticLock, Key: key})
	}
	if c.wait > 0 { // rounded up, because 0 is the store's default
		body.WaitTimeout = (c.wait + time.Millisecond - 1).Milliseconds()
	}
	if c.force {
		body.WakeUpMode, body.ReturnValues = kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock, true
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_PessimisticLock{PessimisticLock: body}}
}

// releaseCommand removes pessimistic locks. It leaves other locks alone, and writes no record.
type releaseCommand struct {
	keys  [][]byte // not empty, which would mean the whole region
	start uint64
}

func (*releaseCommand) name() string { return "release lock" }
func (*releaseCommand) writes() bool { return false }
func (c *releaseCommand) bytes() int { return sizeOf(c.keys) }

func (c *releaseCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.PessimisticRollbackRequest{Context: ctx, Keys: c.keys, StartVersion: c.start, ForUpdateTs: math.MaxUint64}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_PessimisticRollback{PessimisticRollback: body}}
}

type prewriteCommand struct {
	items   []item
	size    int
	primary []byte
	start   uint64
	ttl     time.Duration
	again   bool // a store may have received it before

	onePhase, async      bool
	secondaries          [][]byte
	minCommit, maxCommit uint64
	forUpdate            uint64 // 0 for an optimistic transaction
}

func (*prewriteCommand) name() string { return "prewrite" }
func (*prewriteCommand) writes() bool { return false }
func (c *prewriteCommand) bytes() int { return c.size }

func (c *prewriteCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	if c.again {
		changed := *ctx
		changed.IsRetryRequest = true
		ctx = &changed
	}
	m := new(struct { // see commands.go
		wrapper tikvpb.BatchCommandsRequest_Request
		kind    tikvpb.BatchCommandsRequest_Request_Prewrite
		body    kvrpcpb.PrewriteRequest
	})
	m.body = kvrpcpb.PrewriteRequest{
		Context:        ctx,
		Mutations:      mutationsOf(c.items),
		PrimaryLock:    c.primary,
		StartVersion:   c.start,
		LockTtl:        uint64(c.ttl.Milliseconds()),
		TxnSize:        uint64(len(c.items)),
		TryOnePc:       c.onePhase,
		UseAsyncCommit: c.async,
		Secondaries:    c.secondaries,
		MinCommitTs:    c.minCommit,
		MaxCommitTs:    c.maxCommit,
		ForUpdateTs:    c.forUpdate,
	}
	if c.forUpdate != 0 {
		for i := range c.items {
			m.body.PessimisticActions = append(m.body.PessimisticActions, kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK)
			m.body.ForUpdateTsConstraints = append(m.body.ForUpdateTsConstraints,
				&kvrpcpb.PrewriteRequest_ForUpdateTSConstraint{Index: uint32(i), ExpectedForUpdateTs: c.items[i].forUpdate})
		}
	}
	m.kind.Prewrite = &m.body
	m.wrapper.Cmd = &m.kind
	return &m.wrapper
}

func mutationsOf(items []item) []*kvrpcpb.Mutation {
	mutations, all := make([]*kvrpcpb.Mutation, len(items)), make([]kvrpcpb.Mutation, len(items))
	for i, it := range items {
		all[i].Key, all[i].Value = it.key, it.value
		if it.lockOnly {
			all[i].Op = kvrpcpb.Op_Lock
		} else if it.value == nil {
			all[i].Op = kvrpcpb.Op_Del
		}
		mutations[i] = &all[i]
	}
	return mutations
}

type commitCommand struct {
	keys          [][]byte
	start, commit uint64
}

func (*commitCommand) name() string { return "commit" }
func (*commitCommand) writes() bool { return false }
func (c *commitCommand) bytes() int { return sizeOf(c.keys) }

func (c *commitCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.CommitRequest{Context: ctx, Keys: c.keys, StartVersion: c.start, CommitVersion: c.commit}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Commit{Commit: body}}
}

type rollbackCommand struct {
	keys  [][]byte
	start uint64
}

func (*rollbackCommand) name() string { return "roll back" }
func (*rollbackCommand) writes() bool { return false }
func (c *rollbackCommand) bytes() int { return sizeOf(c.keys) }

func (c *rollbackCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.BatchRollbackRequest{Context: ctx, Keys: c.keys, StartVersion: c.start}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_BatchRollback{BatchRollback: body}}
}

type resolveCommand struct {
	keys          [][]byte
	start, commit uint64 // commit is 0 for a rollback
	decided       bool   // a secondary key is committed at that time
}

func (*resolveCommand) name() string { return "resolve lock" }
func (*resolveCommand) writes() bool { return false }
func (c *resolveCommand) bytes() int { return sizeOf(c.keys) }

func (c *resolveCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.ResolveLockRequest{Context: ctx, Keys: c.keys, StartVersion: c.start, CommitVersion: c.commit}
	if c.decided {
		decided.Mark(body)
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_ResolveLock{ResolveLock: body}}
}

type checkCommand struct {
	primary []byte
	start   uint64
	reader  uint64
	now     uint64
	expired bool // the store rolls the transaction back if it finds no trace of it

	twoPhases bool // the store treats a lock of async commit like any other

	// pessimistic says that a pessimistic lock has named primary. That key may no longer be the
	// transaction's primary key, so the answer is only good for removing pessimistic locks.
	pessimistic bool
}

func (*checkCommand) name() string { return "check transaction" }
func (*checkCommand) writes() bool { return false }
func (c *checkCommand) bytes() int { return overhead + len(c.primary) }

func (c *checkCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.CheckTxnStatusRequest{
		Context:            ctx,
		PrimaryKey:         c.primary,
		LockTs:             c.start,
		CallerStartTs:      c.reader,
		CurrentTs:          c.now,
		RollbackIfNotExist: c.expired,
		ForceSyncCommit:    c.twoPhases,
		VerifyIsPrimary:    true,

		ResolvingPessimisticLock: c.pessimistic,
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_CheckTxnStatus{CheckTxnStatus: body}}
}

type checkSecondariesCommand struct {
	keys  [][]byte
	start uint64
}

func (*checkSecondariesCommand) name() string { return "check secondary locks" }
func (*checkSecondariesCommand) writes() bool { return false }
func (c *checkSecondariesCommand) bytes() int { return sizeOf(c.keys) }

func (c *checkSecondariesCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.CheckSecondaryLocksRequest{Context: ctx, Keys: c.keys, StartVersion: c.start}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_CheckSecondaryLocks{CheckSecondaryLocks: body}}
}

type heartbeatCommand struct {
	primary []byte
	start   uint64
	ttl     uint64 // milliseconds from start
}

func (*heartbeatCommand) name() string { return "heartbeat" }
func (*heartbeatCommand) writes() bool { return false }
func (c *heartbeatCommand) bytes() int { return overhead + len(c.primary) }

func (c *heartbeatCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.TxnHeartBeatRequest{Context: ctx, PrimaryLock: c.primary, StartVersion: c.start, AdviseLockTtl: c.ttl}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_TxnHeartBeat{TxnHeartBeat: body}}
}

func sizeOf(keys [][]byte) int {
	size := overhead
	for _, k := range keys {
		size += len(k)
	}
	return size
}
