package transfer

import (
	"cmp"
	"fmt"

	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// follow fills in the progress of a replica that the region has, and that is not up to date. The
// sender's figures include bytes that are still in buffers, so they count only if the receiver's
// release reports none. Otherwise the progress would fall at the receiver's first report.
func (l *lister) follow(t *admin.Transfer, r *cluster.Region) {
	t.Sender = r.Leader.GetStoreId()
	h := l.copies[Target{t.RegionID, t.To}]
	if h.reported.Before(t.Began) { // of an earlier operator
		h = history{}
	}
	t.Snapshots, t.Bytes, t.TotalBytes = h.snapshots, h.received, cmp.Or(h.total, int64(r.ApproximateSize))
	build, builds := l.work[workKey{t.Sender, transferwire.Building, t.RegionID, 0}]
	send, sends := l.work[workKey{t.Sender, transferwire.Sending, t.RegionID, t.To}]
	receive, receives := l.work[workKey{t.To, transferwire.Receiving, t.RegionID, t.Sender}]
	_, ingests := l.work[workKey{t.To, transferwire.Ingesting, t.RegionID, 0}]
	silent := cmp.Or(l.silent(t.To), l.silent(t.Sender))
	if silent == "" && l.View.CutOff(r, t.To) {
		silent = fmt.Sprintf("the link between stores %d and %d, which is broken", t.Sender, t.To)
	}
	switch {
	case ingests:
		t.Stage, t.Bytes = admin.StageInstalling, t.TotalBytes
	case receives && !receive.Waits():
		copying(t, receive)
	case sends && !send.Waits() && lacksTransferReports(l.View.Store(t.To)):
		copying(t, send)
	case sends && !send.Waits() && (h.received == 0 || silent != ""):
		t.Stage = admin.StageCopying
	case send.Busy:
		t.Stage, t.WaitsFor = admin.StageCopying, l.limit(t.Sender, transferwire.Sending)
	case receive.Busy:
		t.Stage, t.WaitsFor = admin.StageCopying, l.limit(t.To, transferwire.Receiving)
	case sends && send.Waits():
		t.Stage, t.WaitsFor = admin.StageCopying, "another attempt: "+send.Why
	case builds:
		t.Stage, t.WaitsFor = admin.StageBuilding, buildWaitsFor(t.Sender, build)
	case lacksTransferReports(l.View.Store(t.Sender)) && (h.snapshots == 0 || lacksTransferReports(l.View.Store(t.To))):
		t.Stage, t.Unmeasured = admin.StageCopying, true
	case h.snapshots == 0:
		t.Stage = admin.StageStarting
	case silent != "":
		t.Stage = admin.StageCopying
	default:
		t.Stage, t.Bytes = admin.StageCatchingUp, t.TotalBytes
	}
	if silent != "" {
		t.WaitsFor, t.BytesPerSecond, t.SecondsLeft = silent, 0, 0
	}
}

func copying(t *admin.Transfer, w transferwire.Work) {
	t.Stage, t.Bytes, t.TotalBytes, t.BytesPerSecond = admin.StageCopying, min(w.Bytes, w.Total), w.Total, w.Rate
	t.SecondsLeft = secondsLeft(w.Total-w.Bytes, w.Rate)
}

func buildWaitsFor(store uint64, w transferwire.Work) string {
	switch {
	case w.Busy:
		return fmt.Sprintf("store %d, which builds other snapshots", store)
	case w.Why != "":
		return "another attempt: " + w.Why
	}
	return ""
}

// limit describes the limit of concurrency with which a store has rejected a kind of work.
func (l *lister) limit(store uint64, kind string) string {
	atOnce := l.reports[store].Limits.Send.AtOnce
	if kind == transferwire.Receiving {
		atOnce = l.reports[store].Limits.Receive.AtOnce
	}
	if atOnce == 0 {
		return fmt.Sprintf("store %d, where %s is paused", store, kind)
	}
	return fmt.Sprintf("store %d, which is %s its limit of %d at once", store, kind, atOnce)
}

// silent describes a store that does not answer, or has stopped reporting its work. For any other
// store it returns "".
func (l *lister) silent(store uint64) string {
	s, last := l.View.Store(store), l.reports[store]
	switch {
	case s == nil:
		return "a leader of the region"
	case !s.Answers(l.View.Now):
		return fmt.Sprintf("store %d, which does not answer", store)
	case len(last.Work) > 0 && l.View.Now.Sub(last.at) > staleAfter && !lacksTransferReports(s):
		return fmt.Sprintf("a report from store %d", store)
	}
	return ""
}
