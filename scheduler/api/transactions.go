package api

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/locks"
)

// ender returns nil if this member does not lead.
func (h *handler) ender() *locks.Ender {
	if h.Locks == nil {
		return nil
	}
	return h.Locks()
}

// addLocksLeft names the transactions that keep garbage collection back. Their keys appear nowhere
// else: the text of a failure also goes into the log and the health report.
func (h *handler) addLocksLeft(x *admin.GC) {
	e := h.ender()
	if e == nil {
		return
	}
	left := e.Left()
	if by := x.HeldBy; by != nil && by.Kind == string(safepoint.Transaction) && by.At.Timestamp == left.Spared.Start {
		x.HeldKey = left.Spared.Key
	}
	for _, s := range left.Stuck {
		x.Stuck = append(x.Stuck, admin.StuckTransaction{Start: showMoment(s.Lock.Start), Key: s.Lock.Key, Reason: s.Cause.Error()})
	}
}

func (h *handler) endTransaction(w http.ResponseWriter, r *http.Request) {
	e := h.ender()
	if e == nil {
		refuse(w, errNotLeading)
		return
	}
	answer(w, func(e *locks.Ender) (any, error) {
		start, err := strconv.ParseUint(r.PathValue("start"), 10, 64)
		if err != nil || start == 0 {
			return nil, badRequest("%q is not the start timestamp of a transaction", r.PathValue("start"))
		}
		var req admin.EndRequest
		if err := readBody(r, "a request to end a transaction", &req); err != nil {
			return nil, err
		}
		return forceEnd(r, e, start, req)
	}, e)
}

func forceEnd(r *http.Request, e *locks.Ender, start uint64, req admin.EndRequest) (*admin.Ending, error) {
	ending, err := e.End(r.Context(), start, req.DryRun, req.Consent)
	switch {
	case locks.IsRefusal(err):
		return nil, safepoint.Refuse(safepoint.Conflict, "%v", err)
	case err != nil:
		if !req.DryRun { // the error may name a key
			events.Record(r.Context(), "transaction", "ending transaction %d by force has failed, and may be done in part", start)
		}
		return nil, err
	case len(ending.Parts) == 0:
		return nil, &absent{fmt.Sprintf("locks of transaction %d", start)}
	}
	x := &admin.Ending{Start: showMoment(start), Omitted: ending.Omitted, Consent: ending.Consent}
	ended, lost := 0, 0
	for _, p := range ending.Parts {
		ended, lost = ended+p.Locks, lost+len(p.Lost)
		x.Parts = append(x.Parts, admin.EndingPart{
			Primary: p.Primary, Found: string(p.Found), Commit: p.Commit, Locks: p.Locks,
			Keys: txnKeys(p.Keys), Committed: txnKeys(p.Committed), Lost: txnKeys(p.Lost),
		})
	}
	if req.DryRun {
		events.Skip(r.Context())
	} else {
		events.Record(r.Context(), "transaction", "transaction %d is ended by force (locks: %d, lost writes: %d)", start, ended, lost)
	}
	return x, nil
}

func txnKeys(keys [][]byte) []admin.TxnKey {
	shown := make([]admin.TxnKey, len(keys))
	for i, key := range keys {
		shown[i] = key
	}
	return shown
}
