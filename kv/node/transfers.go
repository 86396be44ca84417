package node

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/snap"
)

// minReportedRate is the rate in bytes a second below which received snapshots count as past.
const minReportedRate = 1 << 10

// transferAgent is a store's part of `flotilla transfers`.
//
// It gives the store's snapshots their limits: those that the scheduler stores, and else those of
// the store's configuration. It reports the work on snapshots to the scheduler while there is any,
// and sends nothing otherwise. It starts and ends no snapshot, because Raft does that.
//
// It is safe for concurrent use.
type transferAgent struct {
	store     uint64
	snapshots *snap.Manager
	woken     chan struct{} // capacity 1
	wanted    atomic.Bool   // the scheduler's present leader takes reports

	mu       sync.Mutex
	own      snap.Limits
	followed extpb.SettingsStamp
	stored   transferwire.Stored
}

// openTransferAgent opens a store's snapshots, and returns their agent. It sets o.Notify.
func openTransferAgent(o snap.Options) (a *transferAgent, snapshots *snap.Manager, err error) {
	a = &transferAgent{store: o.StoreID, own: o.Config.Limits, woken: make(chan struct{}, 1)}
	o.Notify = a.wake
	a.snapshots, err = snap.Open(o)
	return a, a.snapshots, err
}

// wake causes a report. It does not block.
func (a *transferAgent) wake() {
	select {
	case a.woken <- struct{}{}:
	default:
	}
}

// Pause stops the reports until a scheduler has answered a heartbeat.
func (a *transferAgent) Pause() { a.wanted.Store(false) }

// Answered is called after each heartbeat.
func (a *transferAgent) Answered(c extpb.SettingsCopy) {
	a.Follow(c)
	if was := a.wanted.Swap(true); !was {
		a.wake() // the first report tells the scheduler on which stream it reaches this store
	}
}

// Run reports until ctx ends: at once when it is woken, and then regularly until all work has ended.
// It calls heartbeat when the store's own limits have changed.
func (a *transferAgent) Run(ctx context.Context, send func(*pdpb.RegionHeartbeatRequest), heartbeat func()) {
	own := a.OwnLimits()
	for {
		select {
		case <-a.woken:
		case <-ctx.Done():
			return
		}
		if now := a.OwnLimits(); now != own {
			own = now
			heartbeat()
		}
		if !a.wanted.Load() {
			continue
		}
		report := transferReport(a.store, a.snapshots.Status())
		send(transferwire.Request(report))
		if len(report.Work) == 0 && report.ReceiveRate == 0 {
			continue
		}
		a.wake()
		_ = env.Real().Sleep(ctx, transferwire.ReportEvery)
	}
}

// transferReport lists the work that is under way before the work that waits.
func transferReport(store uint64, s snap.Status) transferwire.Report {
	r := transferwire.Report{Store: store, Limits: wireLimits(s.Limits)}
	if s.ReceiveRate >= minReportedRate {
		r.ReceiveRate = int64(s.ReceiveRate)
	}
	for _, t := range s.Transfers {
		again := slices.ContainsFunc(s.Setbacks, func(b snap.Setback) bool {
			return b.Work == t.Work && b.Region == t.Key.Region && b.Store == t.Store
		})
		if !again { // otherwise it is an attempt that the receiver has not accepted
			r.Work = append(r.Work, transferwire.Work{
				Kind: t.Work.String(), Region: t.Key.Region, Store: t.Store, Index: t.Key.Index,
				Bytes: t.Bytes, Total: t.Total, Rate: int64(t.Rate),
			})
		}
	}
	for _, b := range s.Setbacks {
		w := transferwire.Work{Kind: b.Work.String(), Region: b.Region, Store: b.Store, Busy: b.Busy}
		if !b.Busy {
			w.Why = b.Why[:min(len(b.Why), transferwire.MaxWhyBytes)]
		}
		r.Work = append(r.Work, w)
	}
	r.Work = r.Work[:min(len(r.Work), transferwire.MaxWork)]
	return r
}
