package stores

import (
	"context"
	"log/slog"
	"math"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/tests/sim"
)

// protocol judges the messages of transactions, which show what a history cannot:
//
//   - All responses agree on the outcome of a transaction, and no request presumes an outcome
//     that the primary key does not have.
//   - No other client ends a transaction before its locks expire.
//   - A client removes its own locks, unless it dies or reports that it could not.
type protocol struct {
	world *sim.World
	tally *sim.Tally
	known map[uint64]*seen // by start timestamp
}

// seen is what the messages have shown of one transaction.
type seen struct {
	primary string
	owner   *txnProcess
	ttl     uint64 // the least that a prewrite asked for
	renewed uint64 // the most that a store has confirmed for the primary lock
	commit  uint64 // the outcome once decided is set; 0 is a rollback
	decided bool
	excused bool // its locks may remain
}

// settling is the key of a context value. It marks calls by which a user settles a transaction.
type settling struct{}

// onRequest sees a request when a client sends it.
func (p *protocol) onRequest(ctx context.Context, from *txnProcess, r *tikvpb.BatchCommandsRequest_Request) {
	if q := r.GetPrewrite(); q != nil {
		if p.known[q.StartVersion] == nil {
			p.known[q.StartVersion] = &seen{primary: string(q.PrimaryLock), owner: from, ttl: math.MaxUint64}
		}
		s := p.known[q.StartVersion]
		s.ttl = min(s.ttl, q.LockTtl)
	}
	if q := r.GetCommit(); q != nil && string(q.Keys[0]) != p.known[q.StartVersion].primary {
		p.presume(q.StartVersion, q.CommitVersion)
	}
	if q := r.GetResolveLock(); q != nil {
		p.presume(q.StartVersion, q.CommitVersion)
	}
	if q := r.GetBatchRollback(); q != nil {
		p.requireOwner(from, q.StartVersion)
		p.decide(q.StartVersion, 0) // its own client says that it will never commit
	}
	if q := r.GetCheckTxnStatus(); q.GetCurrentTs() == math.MaxUint64 && ctx.Value(settling{}) == nil {
		p.requireOwner(from, q.LockTs)
	}
}

// requireOwner checks a request that ends a transaction whether its locks have expired or not.
func (p *protocol) requireOwner(from *txnProcess, start uint64) {
	if p.known[start].owner != from {
		p.world.Fail("transaction %d is ended by force by another client", start)
	}
}

// onRepeat sees a request that the network repeats. The copy of a rejected prewrite may
// succeed, and its client cannot know.
func (p *protocol) onRepeat(r *tikvpb.BatchCommandsRequest_Request) {
	if q := r.GetPrewrite(); q != nil {
		p.known[q.StartVersion].excused = true
	}
}

// onResponse sees a response when a store sends it.
func (p *protocol) onResponse(machine int, r *tikvpb.BatchCommandsRequest_Request, a *tikvpb.BatchCommandsResponse_Response) {
	if p.world.Traced() {
		p.world.Sayf("machine %d answers %.400s with %.400s", machine, r.String(), a.String())
	}
	switch {
	case succeeded(a.GetCommit()):
		p.decide(r.GetCommit().StartVersion, a.GetCommit().CommitVersion)
	case succeeded(a.GetResolveLock()):
		p.tally.Counts[sim.ResolvedLocks]++
	case succeeded(a.GetTxnHeartBeat()):
		p.tally.Counts[sim.Heartbeats]++
		s := p.known[r.GetTxnHeartBeat().StartVersion]
		s.renewed = max(s.renewed, r.GetTxnHeartBeat().AdviseLockTtl)
	case succeeded(a.GetCheckTxnStatus()):
		p.onStatus(r.GetCheckTxnStatus(), a.GetCheckTxnStatus())
	}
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

func (p *protocol) onStatus(q *kvrpcpb.CheckTxnStatusRequest, a *kvrpcpb.CheckTxnStatusResponse) {
	if a.LockTtl == 0 {
		p.decide(q.LockTs, a.CommitVersion)
	}
	switch a.Action {
	case kvrpcpb.Action_MinCommitTSPushed:
		p.tally.Counts[sim.Pushes]++
	case kvrpcpb.Action_TTLExpireRollback, kvrpcpb.Action_LockNotExistRollback:
		if q.CurrentTs == math.MaxUint64 { // onRequest has checked who settles it
			return
		}
		p.tally.Counts[sim.ExpiredLocks]++
		s, age := p.known[q.LockTs], q.CurrentTs>>percolator.LogicalBits-q.LockTs>>percolator.LogicalBits
		if ttl := max(s.ttl, s.renewed); age <= ttl {
			p.world.Fail("transaction %d is rolled back after %d ms, and its locks live for %d", q.LockTs, age, ttl)
		}
	default:
	}
}

// decide records an outcome, which must never change.
func (p *protocol) decide(start, commit uint64) {
	s := p.known[start]
	if s.decided && s.commit != commit {
		p.world.Fail("transaction %d has the outcomes %d and %d (0 is a rollback)", start, s.commit, commit)
	}
	s.decided, s.commit = true, commit
}

// presume checks a request that relies on an outcome.
func (p *protocol) presume(start, commit uint64) {
	if !p.known[start].decided {
		p.world.Fail("a client ends a lock of transaction %d at %d, which no store has decided", start, commit)
	}
	p.decide(start, commit)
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
