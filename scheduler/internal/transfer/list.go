package transfer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// Input is what a list is made of, beside the stores' reports.
type Input struct {
	View     *cluster.View
	Settings *settings.Settings
	Moves    []operator.Move
	Queue    Queue // may be nil
}

// The causes that are not an operator's origin.
const (
	causePlan    = "plan"
	causeLagging = "lagging"
)

// Cause returns what began a move.
func Cause(m operator.Move) string {
	if m.By == causePlan {
		return causePlan
	}
	return m.Origin.String()
}

// List returns at most limit transfers, and the total of all.
func (b *Board) List(in Input, limit int) admin.Transfers {
	l := b.lister(in)
	all := make([]admin.Transfer, 0, len(in.Moves))
	listed := make(map[Target]bool)
	for _, m := range in.Moves {
		all = append(all, l.move(m))
		listed[Target{m.Region, m.To.StoreId}] = true
	}
	for _, to := range l.targets {
		if !listed[to] && l.lags(to) {
			listed[to] = true
			all = append(all, l.lagging(to))
		}
	}
	slices.SortFunc(all, func(a, b admin.Transfer) int {
		return cmp.Or(cmp.Compare(a.RegionID, b.RegionID), cmp.Compare(a.To, b.To))
	})
	list := admin.Transfers{Transfers: all[:min(len(all), limit)], Total: l.total(all), Notes: l.notes()}
	if in.Queue != nil {
		addQueued(&list, in.Queue, limit-len(list.Transfers))
	}
	return list
}

// lister makes one list.
type lister struct {
	Input
	*Board
	work    map[workKey]transferwire.Work // of the reports that are not stale
	targets []Target                      // of that work, with repetitions
	rate    int64                         // at which those stores receive
}

type workKey struct {
	store         uint64 // that does the work
	kind          string
	region, other uint64
}

func (b *Board) lister(in Input) *lister {
	l := &lister{Input: in, Board: b, work: make(map[workKey]transferwire.Work)}
	for _, store := range slices.Sorted(maps.Keys(b.reports)) {
		r := b.reports[store]
		if in.View.Now.Sub(r.at) > staleAfter {
			continue
		}
		l.rate += r.ReceiveRate
		for _, w := range r.Work {
			l.work[workKey{store, w.Kind, w.Region, w.Store}] = w
			if to, copies := targetOf(store, w); copies {
				l.targets = append(l.targets, to)
			} else if w.Kind == transferwire.Ingesting {
				l.targets = append(l.targets, Target{w.Region, store})
			}
		}
	}
	return l
}

// lags reports whether the region still has the replica, and has not reported it up to date since the
// work was. Otherwise the work has ended since the store's report.
func (l *lister) lags(to Target) bool {
	r := l.View.Region(to.Region)
	if r == nil || r.Peer(to.Store) == nil {
		return false
	}
	return r.Pending(r.Peer(to.Store)) || r.Seen.Before(l.copies[to].began)
}

func (l *lister) lagging(to Target) admin.Transfer {
	t := admin.Transfer{RegionID: to.Region, To: to.Store, Cause: causeLagging, Began: l.copies[to].began.UTC()}
	l.follow(&t, l.View.Region(to.Region))
	return t
}

func (l *lister) move(m operator.Move) admin.Transfer {
	t := admin.Transfer{
		RegionID: m.Region, From: m.From, To: m.To.StoreId,
		Cause: Cause(m), Operator: m.Name, Why: m.Why, Began: m.Began.UTC(), Stage: admin.StageStarting,
	}
	r := l.View.Region(m.Region)
	if r == nil {
		t.WaitsFor = "a report of the region"
		return t
	}
	t.Sender, t.TotalBytes = r.Leader.GetStoreId(), int64(r.ApproximateSize)
	switch {
	case m.Ahead > 0:
		t.Stage, t.WaitsFor = admin.StageQueued, "an earlier step: "+m.Step
	case m.Ahead < 0:
		t.TotalBytes = cmp.Or(l.copies[Target{t.RegionID, t.To}].total, t.TotalBytes)
		t.Stage, t.Bytes, t.WaitsFor = admin.StageFinishing, t.TotalBytes, cmp.Or(rejection(m), l.silent(t.Sender))
	case r.PeerByID(m.To.Id) == nil:
		t.WaitsFor = cmp.Or(rejection(m), l.silent(t.Sender))
	default:
		l.follow(&t, r)
	}
	return t
}

func rejection(m operator.Move) string {
	if m.Hitch == "" {
		return ""
	}
	return "the leader: " + m.Hitch
}

func (l *lister) total(all []admin.Transfer) admin.TransferTotal {
	sum := admin.TransferTotal{Replicas: len(all)}
	var slowest float64
	for _, t := range all {
		sum.Bytes, sum.TotalBytes, sum.BytesPerSecond = sum.Bytes+t.Bytes, sum.TotalBytes+t.TotalBytes, sum.BytesPerSecond+t.BytesPerSecond
		slowest = max(slowest, t.SecondsLeft)
		if t.WaitsFor != "" {
			sum.Waiting++
		}
	}
	if len(all) > 0 {
		sum.BytesPerSecond = max(sum.BytesPerSecond, l.rate) // small snapshots pass between two reports
	}
	if left := secondsLeft(sum.TotalBytes-sum.Bytes, sum.BytesPerSecond); left > 0 {
		sum.SecondsLeft = max(left, slowest)
	}
	return sum
}

func secondsLeft(bytes, rate int64) float64 {
	if bytes <= 0 || rate <= 0 {
		return 0
	}
	return float64(bytes) / float64(rate)
}

func addQueued(list *admin.Transfers, queue Queue, limit int) {
	first, replicas, bytes, remaining := queue(limit)
	for _, q := range first {
		list.Transfers = append(list.Transfers, admin.Transfer{
			RegionID: q.Region, From: q.From, To: q.To, Cause: causePlan, Stage: admin.StageQueued, WaitsFor: q.WaitsFor, TotalBytes: q.Bytes,
		})
	}
	sum := &list.Total
	sum.Replicas, sum.Waiting, sum.TotalBytes = sum.Replicas+replicas, sum.Waiting+replicas, sum.TotalBytes+bytes
	if replicas > 0 {
		sum.SecondsLeft = remaining.Seconds()
	}
}

// notes names the stores that are paused, and those whose snapshots cannot be listed.
func (l *lister) notes() []string {
	var unlisted []uint64
	for _, s := range l.View.Stores {
		if !s.Removed() && s.Stats.GetSendingSnapCount()+s.Stats.GetReceivingSnapCount() > 0 && s.Answers(l.View.Now) && lacksTransferReports(s) {
			unlisted = append(unlisted, s.Meta.Id)
		}
	}
	notes, _ := Pauses(l.View, l.Settings)
	if len(unlisted) > 0 {
		notes = append(notes, fmt.Sprintf("the list may lack snapshots of %s, for which there are no reports", nameStores(unlisted)))
	}
	return append([]string{}, notes...) // JSON shows an empty list, not null
}

// nameStores returns a text such as "stores 1, 4, 5".
func nameStores(ids []uint64) string {
	const most = 8
	names := strings.ReplaceAll(strings.Trim(fmt.Sprint(ids[:min(len(ids), most)]), "[]"), " ", ", ")
	switch {
	case len(ids) == 1:
		return "store " + names
	case len(ids) > most:
		return fmt.Sprintf("stores %s and %d more", names, len(ids)-most)
	}
	return "stores " + names
}
