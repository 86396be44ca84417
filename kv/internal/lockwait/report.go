package lockwait

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/kv/waitgraph"
)

const (
	// The pause between two reports grows with their size, which bounds the detector's work.
	reportPause, reportPausePerEdge = 20 * time.Millisecond, 10 * time.Microsecond

	// After each failure in a row the pause doubles, up to maxRetryPause.
	maxRetryPause = 16 * reportPause

	// reportTimeout is less than waitgraph.Expiry.
	reportTimeout = 500 * time.Millisecond

	// settled is how long a request must have waited for one holder to be reported. The waits of a
	// deadlock do not change, so a key that passes from hand to hand need not cost a message.
	settled = 10 * time.Millisecond
)

// reporter is the state of the task that reports to the detector. The table's mutex guards it.
type reporter struct {
	cancel   context.CancelFunc // nil while the task does not run
	lastEdge uint64
}

// localDetector returns a detector for one table.
func localDetector(e env.Env) func(context.Context, *waitpb.Report) (*waitpb.Reply, error) {
	var graph waitgraph.Graph // a table sends one report at a time
	return func(_ context.Context, r *waitpb.Report) (*waitpb.Reply, error) { return graph.Report(e.Now(), r), nil }
}

// startReports makes sure that the task runs. REQUIRES: t.mu.
func (t *Table) startReports() {
	r := &t.reporter
	if r.cancel != nil {
		return
	}
	if r.lastEdge == 0 {
		r.lastEdge = t.o.Env.Rand().Uint64() >> 16 // the detector may remember the ids of an earlier run
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	t.start(func() {
		defer cancel()
		t.report(ctx)
	})
}

// report runs until no waiter can be part of a deadlock, and the detector has been told so.
func (t *Table) report(ctx context.Context) {
	var reply *waitpb.Reply
	retry := backoff.Backoff{First: reportPause, Max: maxRetryPause}
	for pause, known := reportPause, false; t.o.Env.Sleep(ctx, pause) == nil; {
		report, more := t.exchange(reply, known)
		if !more {
			return
		}
		reply, pause = nil, reportPause+time.Duration(len(report.Edges))*reportPausePerEdge
		if len(report.Edges) == 0 && !known {
			continue
		}
		known = len(report.Edges) > 0 // if an empty report is lost, the edges expire
		if reply = t.send(ctx, report); reply == nil {
			pause = max(pause, retry.Next())
			continue
		}
		retry.Reset()
		if len(reply.Deadlocks) > 0 || len(reply.Questions) > 0 && len(report.Confirmations) == 0 {
			pause = time.Millisecond // a ring waits for the next report
		}
	}
}

// send returns nil if the detector is unavailable.
func (t *Table) send(ctx context.Context, report *waitpb.Report) *waitpb.Reply {
	ctx, cancel := env.WithTimeout(ctx, t.o.Env, reportTimeout)
	defer cancel()
	reply, err := t.o.Detect(ctx, report)
	if err != nil {
		t.metrics.failedReports.Inc()
		return nil
	}
	return reply
}

// exchange carries out a reply, which may be nil, and returns the next report. known means that the
// detector may have edges of this store. If more is false, the task must end.
func (t *Table) exchange(reply *waitpb.Reply, known bool) (report *waitpb.Report, more bool) {
	deadlocks, questions := map[uint64]*waitpb.Deadlock{}, map[uint64]*waitpb.Question{}
	for _, d := range reply.GetDeadlocks() {
		deadlocks[d.Edge] = d
	}
	for _, q := range reply.GetQuestions() {
		questions[q.Edge] = q
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now, report, more := t.o.Env.Now(), new(waitpb.Report), known
	for w := range t.all {
		if w.request.First {
			continue
		}
		more = true
		q, waited := w.queue, now.Sub(w.began)
		if !w.asleep() || !q.held || waited < settled || now.Sub(q.changed) < settled {
			continue
		}
		if w.edgeRound != q.round {
			t.reporter.lastEdge++
			w.edge, w.edgeRound = t.reporter.lastEdge, q.round
		}
		if d := deadlocks[w.edge]; len(d.GetChain()) > 1 {
			w.end(&Deadlock{Chain: d.Chain})
			continue
		}
		report.Edges = append(report.Edges, &waitpb.Edge{Id: w.edge, Waiter: w.request.Start, Holder: q.lock.Start, WaitedMicros: waited.Microseconds()})
		if asked := questions[w.edge]; asked != nil {
			report.Confirmations = append(report.Confirmations, &waitpb.Confirmation{Question: asked, Key: q.key.User, Tag: w.request.Tag})
		}
	}
	if !more {
		t.reporter.cancel = nil
	}
	return report, more
}
