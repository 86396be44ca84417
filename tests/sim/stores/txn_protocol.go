package stores

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/tests/sim"
)

// protocol judges the messages of transactions, which show what a history cannot:
//
//   - All responses agree with the ledger, and no request presumes an outcome that it does not have.
//   - No other client ends a transaction before its locks expire, and the scheduler none before its
//     grace has passed.
//   - A client removes its own locks, unless it dies or reports that it could not.
//   - A store refuses a time as too old only if the scheduler has let it delete up to there.
type protocol struct {
	*ledger
	oracle *oracle
}

// settling is the key of a context value. It marks calls by which a user settles a transaction.
type settling struct{}

// onRequest sees a request when a client sends it.
func (p *protocol) onRequest(ctx context.Context, from *txnProcess, r *tikvpb.BatchCommandsRequest_Request) {
	if q := r.GetPrewrite(); q != nil {
		p.enter(from, q)
	}
	if q := r.GetCommit(); q != nil && string(q.Keys[0]) != p.known[q.StartVersion].primary {
		p.presume(q.StartVersion, q.CommitVersion)
	}
	if q := r.GetResolveLock(); q != nil {
		p.presume(q.StartVersion, q.CommitVersion)
	}
	if q := r.GetBatchRollback(); q != nil {
		p.requireRight(ctx, from, q.StartVersion, math.MaxInt64)
		p.decide(q.StartVersion, 0) // its own client says that it will never commit
	}
	if q := r.GetCheckTxnStatus(); q.GetCurrentTs() == math.MaxUint64 {
		least := time.Duration(math.MaxInt64)
		if from.isScheduler {
			least = safepoint.Grace
		}
		p.requireRight(ctx, from, q.LockTs, least)
	}
	if q := r.GetCheckSecondaryLocks(); q != nil {
		p.requireRight(ctx, from, q.StartVersion, time.Duration(p.known[q.StartVersion].ttl)*time.Millisecond)
	}
}

// requireRight checks a request that may end a transaction whether its locks have expired or not.
// The transaction's own client and a user who settles it may always send one, and others only if it
// has the least age.
func (p *protocol) requireRight(ctx context.Context, from *txnProcess, start uint64, least time.Duration) {
	age := time.Duration(milliseconds(start, p.oracle.last)) * time.Millisecond
	if p.known[start].owner != from && ctx.Value(settling{}) == nil && age < least {
		p.world.Fail("transaction %d is ended by force by another client after %v", start, age)
	}
}

// milliseconds returns the time between two timestamps.
func milliseconds(from, to uint64) uint64 {
	return to>>percolator.LogicalBits - from>>percolator.LogicalBits
}

// onRepeat sees a request that the network repeats. The copy of a rejected prewrite may
// succeed, and its client cannot know.
func (p *protocol) onRepeat(r *tikvpb.BatchCommandsRequest_Request) {
	if q := r.GetPrewrite(); q != nil {
		p.known[q.StartVersion].excused = true
	}
}

// onResponse sees a response when a store sends it.
func (p *protocol) onResponse(in *arrival, a *tikvpb.BatchCommandsResponse_Response) {
	r := in.request
	if p.world.Traced() {
		p.world.Sayf("machine %d answers %.600s with %.600s", in.machine, r.String(), a.String())
	}
	switch {
	case succeeded(a.GetGet()):
		p.onGet(in, r.GetGet(), a.GetGet())
	case succeeded(a.GetBatchGet()):
		p.onBatchGet(in, r.GetBatchGet(), a.GetBatchGet().Pairs)
	case succeeded(a.GetScan()):
		p.onScan(in, r.GetScan(), a.GetScan().Pairs)
	case succeeded(a.GetScanLock()):
		p.onScanLock(in, r.GetScanLock(), a.GetScanLock().Locks)
	case a.GetPrewrite() != nil && a.GetPrewrite().RegionError == nil:
		p.onPrewrite(r.GetPrewrite(), a.GetPrewrite())
	case succeeded(a.GetCommit()):
		p.decide(in.at, a.GetCommit().CommitVersion)
	case succeeded(a.GetResolveLock()):
		p.tally.Counts[sim.ResolvedLocks]++
	case succeeded(a.GetTxnHeartBeat()):
		p.tally.Counts[sim.Heartbeats]++
		s := p.known[r.GetTxnHeartBeat().StartVersion]
		s.renewed = max(s.renewed, r.GetTxnHeartBeat().AdviseLockTtl)
	case succeeded(a.GetCheckTxnStatus()):
		p.onStatus(r.GetCheckTxnStatus(), a.GetCheckTxnStatus())
	case succeeded(a.GetCheckSecondaryLocks()):
		p.tally.Counts[sim.AsyncRecoveries]++
		if found := a.GetCheckSecondaryLocks(); len(found.Locks) == 0 {
			p.onEnded(r.GetCheckSecondaryLocks().StartVersion, found.CommitTs)
		}
	}
	p.onRefusal(in, a)
}

// succeeded reports whether there is a response, and it has no error.
func succeeded[A interface {
	comparable
	GetError() *kvrpcpb.KeyError
	GetRegionError() *errorpb.Error
}](a A) bool {
	var none A
	return a != none && a.GetError() == nil && a.GetRegionError() == nil
}

// onPrewrite checks that every copy of a prewrite gets the answer that its rows give.
func (p *protocol) onPrewrite(q *kvrpcpb.PrewriteRequest, a *kvrpcpb.PrewriteResponse) {
	s, got := p.known[q.StartVersion], max(a.OnePcCommitTs, a.MinCommitTs)
	if s.commit != 0 && slices.ContainsFunc(a.Errors, func(e *kvrpcpb.KeyError) bool { return e.Conflict != nil }) {
		p.world.Fail("transaction %d has committed at %d, and its prewrite conflicts", s.start, s.commit)
	}
	if len(a.Errors) > 0 || !q.TryOnePc && !q.UseAsyncCommit || got != 0 && got == s.commit {
		return
	}
	want := uint64(0)
	for _, m := range q.Mutations {
		w := s.write(m.Key)
		if !w.locked {
			p.world.Fail("transaction %d has not locked %q, and its prewrite gets the time %d", s.start, m.Key, got)
		}
		if want = max(want, w.minCommit); !w.async {
			want = 0
			break
		}
	}
	if pushed := s.fellBack && want != 0 && got > want; got != want && !pushed {
		p.world.Fail("a prewrite of transaction %d gets the time %d, and its locks have %d (0 is a fallback)", s.start, got, want)
	}
	if got == 0 {
		p.tally.Counts[sim.Fallbacks]++
	}
}

func (p *protocol) onStatus(q *kvrpcpb.CheckTxnStatusRequest, a *kvrpcpb.CheckTxnStatusResponse) {
	if a.LockTtl == 0 {
		p.onEnded(q.LockTs, a.CommitVersion)
	}
	switch a.Action {
	case kvrpcpb.Action_MinCommitTSPushed:
		p.tally.Counts[sim.Pushes]++
	case kvrpcpb.Action_TTLExpireRollback, kvrpcpb.Action_LockNotExistRollback:
		if q.CurrentTs == math.MaxUint64 { // onRequest has checked who settles it
			return
		}
		p.tally.Counts[sim.ExpiredLocks]++
		s, age := p.known[q.LockTs], milliseconds(q.LockTs, q.CurrentTs)
		if ttl := max(s.ttl, s.renewed); age <= ttl {
			p.world.Fail("transaction %d is rolled back after %d ms, and its locks live for %d", q.LockTs, age, ttl)
		}
	default:
	}
}

// onRefusal checks a response that may refuse a time as too old.
func (p *protocol) onRefusal(in *arrival, a *tikvpb.BatchCommandsResponse_Response) {
	reads := []*kvrpcpb.KeyError{a.GetGet().GetError(), a.GetBatchGet().GetError(), a.GetScan().GetError()}
	writes := append([]*kvrpcpb.KeyError{a.GetCommit().GetError(), a.GetBatchRollback().GetError()}, a.GetPrewrite().GetErrors()...)
	tooOld := func(e *kvrpcpb.KeyError) bool { return strings.Contains(e.GetAbort(), request.TooOldText) }
	switch read := slices.ContainsFunc(reads, tooOld); {
	case !read && !slices.ContainsFunc(writes, tooOld):
	case in.at > p.collectPoint || read && in.at == p.collectPoint:
		p.world.Fail("machine %d refuses the time %d as too old, and may delete only up to %d", in.machine, in.at, p.collectPoint)
	case read:
		p.tally.Counts[sim.OldReads]++
	default:
		p.tally.Counts[sim.OldWrites]++
	}
}

// onEnded checks the outcome that a resolver is told. A row must make it permanent, or else the floor.
func (p *protocol) onEnded(start, commit uint64) {
	if !p.known[start].decided && (commit != 0 || start > p.collectPoint) {
		p.world.Fail("a store reports the outcome %d of transaction %d (0 is a rollback), and no row records it", commit, start)
	}
	if commit != 0 || !p.mayBeCollected(start) {
		p.decide(start, commit)
	}
}

// presume checks a request that relies on an outcome.
func (p *protocol) presume(start, commit uint64) {
	if !p.known[start].decided {
		p.world.Fail("a client ends a lock of transaction %d at %d, which no store has decided", start, commit)
	}
	p.onEnded(start, commit)
}

// mayRemain reports whether a transaction may have left a lock for other clients to resolve.
func (p *protocol) mayRemain(start uint64) bool {
	s := p.known[start]
	return s.excused || s.owner.dead
}

// excuses is the clients' log handler. A client logs the start of a transaction whose locks it could not remove.
type excuses struct {
	slog.Handler
	protocol *protocol
}

func (excuses) Enabled(context.Context, slog.Level) bool { return true }

func (e excuses) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "start" {
			e.protocol.known[a.Value.Uint64()].excused = true
		}
		return true
	})
	return nil
}
