package raftstore

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// raftWorker owns the peers whose region ids hash to it. Everything that has
// arrived for them is one round: handle all of it, then carry out what the
// peers want as a whole.
type raftWorker struct {
	store  *Store
	ready  loop.Queue[*member] // with letters, or new
	ticked atomic.Bool         // ticks merge

	members []*member // sorted by region
	awake   []*member // those that get ticks; sorted by region
	stirred []*member // to be among them from the next tick on
	naps    int       // ticks of this interval in which members had their turn to look around
	out     peer.Output
	spare   []*member
	letters []peer.Msg
}

func newRaftWorker(s *Store) *raftWorker {
	return &raftWorker{store: s, ready: loop.NewQueue[*member]()}
}

func (w *raftWorker) Woken() <-chan struct{} { return w.ready.Woken() }

// tick asks for a tick of every peer in the next round.
func (w *raftWorker) tick() {
	w.ticked.Store(true)
	w.ready.Wake()
}

// Step is one round.
func (w *raftWorker) Step() bool {
	ready := w.ready.Take(w.spare)
	w.spare = ready
	if len(ready) == 0 && !w.ticked.Load() {
		return false
	}
	// Taken before anything is sent: leases count from it.
	now := w.store.now()
	w.out.Group = w.store.logWriter.Group()
	ticked := false
	for _, m := range ready {
		if m.gone.Load() {
			w.expel(m)
			continue
		}
		w.adopt(m)
		w.letters = m.mailbox.take(w.letters)
		w.store.pending.removeMessages(w.letters)
		w.out.Stores = w.store.liveness.Stores() // not before the letters were taken
		// Only a tick after a heartbeat counts towards the election time-out.
		ticked = w.passTick() || ticked
		for _, letter := range w.letters {
			m.peer.Handle(letter, &w.out)
		}
	}
	touched := ready
	if ticked = w.passTick() || ticked; ticked {
		w.rouse()
		touched = w.awake
	}
	for _, m := range touched {
		if !m.gone.Load() {
			m.peer.Output(now, &w.out)
		}
	}
	if ticked {
		w.awake = slices.DeleteFunc(w.awake, func(m *member) bool {
			m.awake = !m.gone.Load() && !m.peer.Asleep()
			if !m.awake {
				w.settle(m)
			}
			return !m.awake
		})
	}
	w.carryOut(now)
	return true
}

// passTick passes a tick, if one has come, to every peer that is awake, and lets a
// few of the others look around.
func (w *raftWorker) passTick() bool {
	if !w.ticked.Load() {
		return false
	}
	w.ticked.Store(false)
	w.out.Stores = w.store.liveness.Stores()
	durable := w.store.options.Engine.DurableSeq()
	tick := peer.Msg(peer.Tick{Durable: durable})
	w.rouse()
	for _, m := range w.awake {
		if !m.gone.Load() {
			m.peer.Handle(tick, &w.out)
		}
	}
	nap := peer.Msg(peer.Nap{Durable: durable})
	for _, m := range w.nextNaps() {
		if !m.awake && !m.gone.Load() {
			w.stir(m)
			m.peer.Handle(nap, &w.out)
		}
	}
	return true
}

// stir gives a member ticks again, until it is found asleep.
func (w *raftWorker) stir(m *member) {
	if !m.awake {
		m.awake = true
		w.stirred = append(w.stirred, m)
	}
}

// settle gives back what a member that sleeps will not need soon.
func (w *raftWorker) settle(m *member) {
	m.mailbox.trim()
	m.peer.Trim()
	if log, ok := w.store.options.Log.Region(m.region); ok {
		log.Forget()
	}
}

// rouse puts those that were stirred among those that are awake.
func (w *raftWorker) rouse() {
	if len(w.stirred) == 0 {
		return
	}
	w.awake = append(w.awake, w.stirred...)
	clear(w.stirred)
	w.stirred = w.stirred[:0]
	slices.SortFunc(w.awake, byRegion)
}

// nextNaps are the members whose turn it is at this tick, so that all of them have
// one within the interval of the heartbeats of sleeping regions.
func (w *raftWorker) nextNaps() []*member {
	interval, n := w.store.config.ticks(w.store.config.SleepHeartbeatInterval), len(w.members)
	from, to := n*w.naps/interval, n*(w.naps+1)/interval
	w.naps = (w.naps + 1) % interval
	return w.members[from:to]
}

func byRegion(a, b *member) int { return cmp.Compare(a.region, b.region) }

// enlist puts a member with letters, or a new one, into the next round.
func (w *raftWorker) enlist(m *member) {
	if !w.ready.Push(m) {
		w.dismiss(m, w.store.stopping()) // the loop has ended, and will not
	}
}

// expel lets a peer go that has left the router. Whoever waits for it is told that
// the region is not here.
func (w *raftWorker) expel(m *member) {
	notFound := &region.NotFound{Region: m.region}
	w.dismiss(m, notFound)
	m.peer.Stop(notFound, "the replica has left this store")
	if m.peer.HoldsSnapshot() {
		w.store.arrivals.release(m.region)
	}
	if at := slices.Index(w.members, m); at >= 0 {
		w.members = slices.Delete(w.members, at, at+1)
	}
}

// adopt takes a peer in that is new, or has letters.
func (w *raftWorker) adopt(m *member) {
	w.stir(m)
	if m.adopted {
		return
	}
	m.adopted = true
	at, _ := slices.BinarySearchFunc(w.members, m, byRegion)
	w.members = slices.Insert(w.members, at, m)
}

// carryOut does what the peers of a round want: the log first, since its sync
// takes longest, then messages, then the rest.
func (w *raftWorker) carryOut(began time.Duration) {
	s, out := w.store, &w.out
	if out.Err != nil {
		s.fail(out.Err)
		for _, task := range out.Apply {
			s.applyWorker(task.RegionID()).abort(task)
		}
		out.Reset()
		return
	}
	var born []peerSpec
	for _, e := range out.Lifecycle {
		born = append(born, s.onLifecycle(e, out.Group)...)
	}
	for _, r := range out.Roles {
		s.onRole(r)
	}
	for _, r := range out.Rejections {
		s.logger.Debug("raft message refused", "region", r.Region, "err", r.Err)
	}
	for _, q := range out.Quarantined {
		what := "replica out of service: it must be replaced"
		if errors.As(q.Err, new(*raft.Forked)) {
			what = "replica out of service: it may hold the only copy of committed writes, and is kept until an operator decides (flotilla recover discard)"
		}
		s.logger.Error(what, "region", q.Region, "err", q.Err)
		s.metrics.quarantined.Inc()
	}
	for _, c := range out.Checked {
		s.consistency.onChecked(c)
	}
	after := afterSync{messages: out.AfterSync, persisted: out.Persisted, born: born}
	if out.Group.Empty() && after.empty() {
		s.logWriter.Release(out.Group)
	} else {
		s.logWriter.Submit(out.Group, after)
	}
	out.AfterSync, out.Persisted = nil, nil
	s.sendAll(out.Messages)
	for _, task := range out.Apply {
		s.applyWorker(task.RegionID()).hand(task)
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
			s.splitter.offerCheck(task)
		case *peer.ReportSplit:
			s.reporter.offer(worker.SplitReport{Parts: task.Regions})
		case *peer.SendSnapshot:
			s.snapshots.Send(task)
		case *peer.CancelSnapshot:
			s.snapshots.Cancel(*task)
		case *peer.ReleaseSnapshot:
			s.arrivals.release(task.Region)
		case *peer.Tell:
			s.tell(task)
		}
	}
	s.counters.addPeers(&out.Counters)
	s.metrics.round(s.now()-began, &out.Counters)
	out.Reset()
}

// Stop answers everybody who waits for one of these peers.
func (w *raftWorker) Stop() {
	for _, m := range w.ready.Close() {
		w.adopt(m)
	}
	for _, m := range w.members {
		w.dismiss(m, w.store.stopping())
		m.peer.Stop(w.store.stopping(), "the store is stopping")
	}
}

// dismiss closes a mailbox and answers whoever waits in it.
func (w *raftWorker) dismiss(m *member, why error) {
	for _, letter := range m.mailbox.close() {
		switch letter := letter.(type) {
		case *peer.Propose:
			letter.Reply.Answer(why)
		case *peer.ProposeAdmin:
			letter.Reply.Answer(why)
		case *peer.Read:
			letter.Reply.AnswerRead(nil, why)
		case *peer.ForceLead:
			letter.Reply.Answer(why)
		case *peer.Discard:
			letter.Reply.Answer(why)
		case *peer.SnapshotBuilt, *peer.SnapshotSent, *peer.InstallFailed:
		case *peer.MergeOffer, peer.MergeAnswer, *peer.CommitMerge, *peer.Claim, *peer.SourceLost, peer.WantRollback:
		case peer.RaftMessage:
			w.store.pending.removeMessage(letter.Message.GetMessage())
			if letter.Message.GetMessage().GetMsgType() == eraftpb.MessageType_MsgSnapshot {
				w.store.arrivals.release(m.region)
			}
		case peer.Tick, peer.Tombstone, peer.Stranger, peer.Persisted, *peer.Applied, peer.Unreachable, peer.Report, peer.Measured, peer.Campaign,
			*peer.WishRefused, peer.Nap, peer.StoreChanged, peer.CheckConsistency, *peer.Hashed, *peer.HashReport:
		}
	}
}
