package raftstore

import (
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// carryOut executes a round's output: the log first, since its sync takes longest, then
// messages, then the rest. It runs on the raft worker's goroutine.
func (s *Store) carryOut(out *peer.Output, began time.Duration) {
	if out.Err != nil {
		s.fail(out.Err)
		for _, task := range out.Apply {
			s.applyWorker(task.RegionID()).abort(task)
		}
		out.Reset()
		return
	}
	var children []peerSpec
	for _, e := range out.Lifecycle {
		children = append(children, s.onLifecycle(e, out.Group)...)
	}
	for _, r := range out.Roles {
		s.onRole(r)
	}
	for _, r := range out.Rejections {
		s.logger.Debug("raft message refused", "region", r.Region, "err", r.Err)
	}
	for _, q := range out.Quarantined {
		what := "replica quarantined; the scheduler will replace it"
		if errors.As(q.Err, new(*raft.Forked)) {
			what = "replica quarantined; it may hold the only copy of committed writes, and is kept until you decide: see docs/repair/lost-store.md#a-replica-is-kept"
			s.ReportStore() // so that the scheduler resets the watches
		}
		s.logger.Error(what, "region", q.Region, "err", q.Err)
		s.metrics.quarantined.Inc()
		s.reporter.damage.note(q.Region, s.reporter.now())
	}
	for _, c := range out.Checked {
		s.consistency.onChecked(c)
	}
	after := afterSync{messages: out.AfterSync, persisted: out.Persisted, children: children}
	if out.Group.Empty() && after.empty() {
		s.logWriter.Release(out.Group)
	} else {
		s.logWriter.Submit(out.Group, after)
	}
	out.AfterSync, out.Persisted = nil, nil
	s.sendAll(out.Messages)
	for _, task := range out.Apply {
		traceCommitted(task)
		s.applyWorker(task.RegionID()).submit(task)
	}
	for _, task := range out.Tasks {
		switch task := task.(type) {
		case *peer.Heartbeat:
			s.reporter.reportRegion(task.Request)
		case *peer.WantDurable:
			s.flushWanted.Store(true)
		case *peer.FindLeader:
			s.findLeader(task)
		case *peer.CheckSplit:
			s.splitter.OfferCheck(task)
		case *peer.ReportSplit:
			s.reporter.offer(worker.SplitReport{Parts: task.Regions})
		case *peer.SendSnapshot:
			s.snapshots.Send(task)
		case *peer.CancelSnapshot:
			s.snapshots.Cancel(*task)
		case *peer.ReleaseSnapshot:
			s.arrivals.release(task.Region)
		case *peer.Tell:
			s.forward(task)
		}
	}
	s.counters.addPeers(&out.Counters)
	s.metrics.round(s.now()-began, &out.Counters)
	out.Reset()
}
