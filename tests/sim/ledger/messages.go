package ledger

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

type settling struct{}

// Settling returns the context for calls by which a user settles a transaction.
func Settling() context.Context { return context.WithValue(context.Background(), settling{}, true) }

// OnRequest sees a request when a client sends it.
func (l *Ledger) OnRequest(ctx context.Context, from *Client, r *tikvpb.BatchCommandsRequest_Request) {
	if q := r.GetPrewrite(); q != nil {
		l.enter(from, q)
	}
	if q := r.GetPessimisticLock(); q != nil {
		l.begin(from, q.StartVersion, q.LockTtl)
	}
	if q := r.GetPessimisticRollback(); q != nil {
		l.onUnlock(from, q.StartVersion)
	}
	if q := r.GetCommit(); q != nil && string(q.Keys[0]) != l.known[q.StartVersion].primary {
		l.presume(q.StartVersion, q.CommitVersion)
	}
	if q := r.GetResolveLock(); q != nil {
		l.presume(q.StartVersion, q.CommitVersion)
	}
	if q := r.GetBatchRollback(); q != nil {
		l.requireRight(ctx, from, q.StartVersion, math.MaxInt64)
		l.decide(q.StartVersion, 0) // its own client says that it will never commit
	}
	grace := time.Duration(math.MaxInt64) // after which the client may end a live transaction
	if from.Scheduler {
		grace = safepoint.Grace
	}
	if q := r.GetCheckTxnStatus(); q.GetCurrentTs() == math.MaxUint64 {
		l.requireRight(ctx, from, q.LockTs, grace)
	}
	if q := r.GetCheckSecondaryLocks(); q != nil {
		l.requireRight(ctx, from, q.StartVersion, min(grace, time.Duration(l.known[q.StartVersion].ttl)*time.Millisecond))
	}
}

// requireRight checks a request that may end a transaction whether its locks have expired or not.
// The transaction's own client and a user who settles it may always send one, and others only if it
// has the least age.
func (l *Ledger) requireRight(ctx context.Context, from *Client, start uint64, least time.Duration) {
	age := time.Duration(Milliseconds(start, l.now())) * time.Millisecond
	if l.known[start].owner != from && ctx.Value(settling{}) == nil && age < least {
		l.world.Fail("transaction %d is ended by force by another client after %v", start, age)
	}
}

// Milliseconds returns the time between two timestamps.
func Milliseconds(from, to uint64) uint64 {
	return to>>percolator.LogicalBits - from>>percolator.LogicalBits
}

// OnRepeat sees a request that the network repeats. The copy of a rejected prewrite or lock may
// succeed, and its client cannot know.
func (l *Ledger) OnRepeat(r *tikvpb.BatchCommandsRequest_Request) {
	if q := r.GetPrewrite(); q != nil {
		l.known[q.StartVersion].excused = true
	}
	if q := r.GetPessimisticLock(); q != nil {
		l.known[q.StartVersion].excused = true
	}
}

// OnResponse sees a response when a store sends it.
func (l *Ledger) OnResponse(in *Arrival, a *tikvpb.BatchCommandsResponse_Response) {
	r := in.request
	if l.world.Traced() {
		l.world.Sayf("machine %d answers %.600s with %.600s", in.machine, r.String(), a.String())
	}
	if in.onFollower != nil && (Succeeded(a.GetGet()) || Succeeded(a.GetBatchGet()) || Succeeded(a.GetScan())) {
		if in.onFollower.StaleRead {
			l.tally.Counts[sim.StaleTxnReads]++
		} else {
			l.tally.Counts[sim.FollowerTxnReads]++
		}
	}
	switch {
	case Succeeded(a.GetGet()):
		l.onGet(in, r.GetGet(), a.GetGet())
	case Succeeded(a.GetBatchGet()):
		l.onBatchGet(in, r.GetBatchGet(), a.GetBatchGet().Pairs)
	case Succeeded(a.GetScan()):
		l.onScan(in, r.GetScan(), a.GetScan().Pairs)
	case Succeeded(a.GetScanLock()):
		l.onScanLock(in, r.GetScanLock(), a.GetScanLock().Locks)
	case a.GetPrewrite() != nil && a.GetPrewrite().RegionError == nil:
		l.onPrewrite(r.GetPrewrite(), a.GetPrewrite())
	case a.GetPessimisticLock() != nil && a.GetPessimisticLock().RegionError == nil:
		l.onLocked(in, r.GetPessimisticLock(), a.GetPessimisticLock())
	case Succeeded(a.GetCommit()):
		l.decide(in.at, a.GetCommit().CommitVersion)
	case Succeeded(a.GetResolveLock()):
		l.tally.Counts[sim.ResolvedLocks]++
	case Succeeded(a.GetTxnHeartBeat()):
		l.tally.Counts[sim.Heartbeats]++
		s := l.known[r.GetTxnHeartBeat().StartVersion]
		s.renewed, s.renewedKey = max(s.renewed, r.GetTxnHeartBeat().AdviseLockTtl), string(r.GetTxnHeartBeat().PrimaryLock)
	case Succeeded(a.GetCheckTxnStatus()):
		l.onStatus(r.GetCheckTxnStatus(), a.GetCheckTxnStatus())
	case a.GetCheckTxnStatus().GetError().GetPrimaryMismatch() != nil: // a lock names a former primary key
		l.known[r.GetCheckTxnStatus().LockTs].abandoned = true
	case Succeeded(a.GetCheckSecondaryLocks()):
		l.tally.Counts[sim.AsyncRecoveries]++
		if found := a.GetCheckSecondaryLocks(); len(found.Locks) == 0 {
			l.onEnded(r.GetCheckSecondaryLocks().StartVersion, found.CommitTs)
		}
	}
	l.onRefusal(in, a)
}

// Succeeded reports whether there is a response, and it has no error.
func Succeeded[A interface {
	comparable
	GetError() *kvrpcpb.KeyError
	GetRegionError() *errorpb.Error
}](a A) bool {
	var none A
	return a != none && a.GetError() == nil && a.GetRegionError() == nil
}

// onPrewrite checks that every copy of a prewrite gets the answer that its rows give.
func (l *Ledger) onPrewrite(q *kvrpcpb.PrewriteRequest, a *kvrpcpb.PrewriteResponse) {
	s, got := l.known[q.StartVersion], max(a.OnePcCommitTs, a.MinCommitTs)
	if s.commit != 0 && slices.ContainsFunc(a.Errors, func(e *kvrpcpb.KeyError) bool { return e.Conflict != nil }) {
		l.world.Fail("transaction %d has committed at %d, and its prewrite conflicts", s.start, s.commit)
	}
	if len(a.Errors) > 0 || !q.TryOnePc && !q.UseAsyncCommit || got != 0 && got == s.commit {
		return
	}
	want := uint64(0)
	for _, m := range q.Mutations {
		w := s.write(m.Key)
		if !w.locked {
			l.world.Fail("transaction %d has not locked %q, and its prewrite gets the time %d", s.start, m.Key, got)
		}
		if want = max(want, w.minCommit); !w.async {
			want = 0
			break
		}
	}
	if pushed := s.fellBack && want != 0 && got > want; got != want && !pushed {
		l.world.Fail("a prewrite of transaction %d gets the time %d, and its locks have %d (0 is a fallback)", s.start, got, want)
	}
	if got == 0 {
		l.tally.Counts[sim.Fallbacks]++
	}
}

func (l *Ledger) onStatus(q *kvrpcpb.CheckTxnStatusRequest, a *kvrpcpb.CheckTxnStatusResponse) {
	if a.Action == kvrpcpb.Action_TTLExpirePessimisticRollback || a.Action == kvrpcpb.Action_LockNotExistDoNothing {
		l.known[q.LockTs].abandoned = true // which is no outcome
	} else if a.LockTtl == 0 {
		l.onEnded(q.LockTs, a.CommitVersion)
	}
	switch a.Action {
	case kvrpcpb.Action_MinCommitTSPushed:
		l.tally.Counts[sim.Pushes]++
	case kvrpcpb.Action_TTLExpireRollback, kvrpcpb.Action_LockNotExistRollback,
		kvrpcpb.Action_TTLExpirePessimisticRollback, kvrpcpb.Action_LockNotExistDoNothing:
		if q.CurrentTs == math.MaxUint64 { // OnRequest has checked who settles it
			return
		}
		if l.tally.Counts[sim.ExpiredLocks]++; a.Action == kvrpcpb.Action_TTLExpirePessimisticRollback {
			l.tally.Counts[sim.ExpiredPessimisticLocks]++
		}
		s, age := l.known[q.LockTs], Milliseconds(q.LockTs, q.CurrentTs)
		ttl := s.ttl
		if !s.released && string(q.PrimaryKey) == s.renewedKey {
			ttl = max(ttl, s.renewed)
		}
		if age <= ttl {
			l.world.Fail("transaction %d is rolled back after %d ms, and its locks live for %d", q.LockTs, age, ttl)
		}
	default:
	}
}

// onRefusal checks a response that may refuse a time as too old.
func (l *Ledger) onRefusal(in *Arrival, a *tikvpb.BatchCommandsResponse_Response) {
	reads := []*kvrpcpb.KeyError{a.GetGet().GetError(), a.GetBatchGet().GetError(), a.GetScan().GetError()}
	writes := append([]*kvrpcpb.KeyError{a.GetCommit().GetError(), a.GetBatchRollback().GetError()}, a.GetPrewrite().GetErrors()...)
	writes = append(writes, a.GetPessimisticLock().GetErrors()...)
	tooOld := func(e *kvrpcpb.KeyError) bool { return strings.Contains(e.GetAbort(), request.TooOldText) }
	switch read := slices.ContainsFunc(reads, tooOld); {
	case !read && !slices.ContainsFunc(writes, tooOld):
	case in.at > l.CollectPoint || read && in.at == l.CollectPoint:
		l.world.Fail("machine %d refuses the time %d as too old, and may delete only up to %d", in.machine, in.at, l.CollectPoint)
	case read:
		l.tally.Counts[sim.OldReads]++
	default:
		l.tally.Counts[sim.OldWrites]++
	}
}

// onEnded checks the outcome that a resolver is told. A row must make it permanent, or else the floor.
func (l *Ledger) onEnded(start, commit uint64) {
	if !l.known[start].decided && (commit != 0 || start > l.CollectPoint) {
		l.world.Fail("a store reports the outcome %d of transaction %d (0 is a rollback), and no row records it", commit, start)
	}
	if commit != 0 || !l.mayBeCollected(start) {
		l.decide(start, commit)
	}
}

// presume checks a request that relies on an outcome.
func (l *Ledger) presume(start, commit uint64) {
	if !l.known[start].decided {
		l.world.Fail("a client ends a lock of transaction %d at %d, which no store has decided", start, commit)
	}
	l.onEnded(start, commit)
}

// Excuse allows a transaction to leave locks.
func (l *Ledger) Excuse(start uint64) { l.known[start].excused = true }

// MayRemain reports whether a transaction may have left a lock for other clients to resolve.
func (l *Ledger) MayRemain(start uint64) bool {
	s := l.known[start]
	return s.excused || s.owner.Dead
}

// Logger returns the clients' logger. A client logs the start of a transaction whose locks it could not remove.
func (l *Ledger) Logger() *slog.Logger { return slog.New(excuses{ledger: l}) }

type excuses struct {
	slog.Handler
	ledger *Ledger
}

func (excuses) Enabled(context.Context, slog.Level) bool { return true }

func (e excuses) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "start" {
			e.ledger.known[a.Value.Uint64()].excused = true
		}
		return true
	})
	return nil
}
