package raftstore

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/internal/backlog"
	"github.com/flotillakv/flotilla/raftstore/internal/diskguard"
	"github.com/flotillakv/flotilla/raftstore/liveness"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/logwriter"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// raftWorkerOptions connect a raftWorker to its store.
type raftWorkerOptions struct {
	napTicks        int // Config.SleepHeartbeatInterval
	logGCTicks      int // Config.LogGCInterval
	mailboxMessages int // Config.PeerPendingMessages

	// What a round reads.
	now      func() time.Duration
	compared func() bool // may be nil; see Options.Compared
	engine   engine.Engine
	log      *logstore.Store
	liveness *liveness.Tracker
	disk     *diskguard.Guard

	// Where its output goes.
	logWriter *logwriter.Writer[afterSync]
	carryOut  func(out *peer.Output, began time.Duration)

	// What the end of a message or a request needs.
	pending  *storePending
	arrivals *arrivals
	index    *region.Index
	stopping func() error
}

// raftWorker owns the peers whose region ids hash to it. In one round it handles all their
// pending messages, and then carries out their combined output.
type raftWorker struct {
	raftWorkerOptions
	ready  loop.Queue[*member] // members that are new, removed or have messages
	ticked atomic.Bool         // ticks merge

	members  []*member // sorted by region
	awake    []*member // members that get ticks; sorted by region
	woken    []*member // members that join awake at the next tick
	naps     int       // ticks passed in the current interval of nextNaps
	out      peer.Output
	backlog  backlog.Backlog
	spare    []*member
	messages []peer.Msg // of the member whose turn it is
	routine  []peer.Msg // of the member that gets a tick
}

func newRaftWorker(o raftWorkerOptions) *raftWorker {
	return &raftWorker{raftWorkerOptions: o, ready: loop.NewQueue[*member]()}
}

func (w *raftWorker) Woken() <-chan struct{} { return w.ready.Woken() }

// tick asks for a tick of every peer in the next round.
func (w *raftWorker) tick() {
	w.ticked.Store(true)
	w.ready.Wake()
}

// Step runs one round.
func (w *raftWorker) Step() bool {
	ready := w.ready.Take(w.spare)
	w.spare = ready
	if len(ready) == 0 && !w.ticked.Load() {
		return false
	}
	// Read the clock before anything is sent: leases count from this time.
	now := w.now()
	w.out.Group = w.logWriter.Group()
	w.out.Uncompared = w.compared != nil && !w.compared()
	ticked := false
	for _, m := range ready {
		if m.gone.Load() {
			w.remove(m)
			continue
		}
		w.register(m)
		w.messages = m.mailbox.Take(w.messages[:0])
		w.pending.removeMessages(w.messages...)
		w.out.Stores = w.liveness.Stores() // must be read after the messages were taken
		// Only a tick after a heartbeat counts towards the election time-out.
		ticked = w.passTick(m) || ticked
		w.handle(m, w.messages)
	}
	touched := ready
	if ticked = w.passTick(nil) || ticked; ticked {
		w.mergeWoken()
		touched = w.awake
	}
	for _, m := range touched {
		if !m.gone.Load() {
			m.peer.Output(now, &w.out)
			if m.mailbox.LetWait(m.peer.CanWait()) {
				w.schedule(m)
			}
		}
	}
	if ticked {
		w.awake = slices.DeleteFunc(w.awake, func(m *member) bool {
			m.awake = !m.gone.Load() && !m.peer.Asleep()
			if !m.awake {
				w.release(m)
			}
			return !m.awake
		})
	}
	w.out.Apply = w.backlog.Pass(w.out.Apply, ticked)
	w.carryOut(&w.out, now)
	return true
}

// handle passes messages to a peer, and clears the slice.
func (w *raftWorker) handle(m *member, messages []peer.Msg) {
	for _, msg := range messages {
		m.peer.Handle(msg, &w.out)
	}
	clear(messages)
}

// passTick delivers a pending tick to every awake peer, and a peer.Nap to a few hibernating
// ones. It reports whether a tick was pending. Routine messages that have waited come first,
// except for the member whose earlier messages are taken and not handled yet.
func (w *raftWorker) passTick(taken *member) bool {
	if !w.ticked.Load() {
		return false
	}
	w.ticked.Store(false)
	w.out.Stores = w.liveness.Stores()
	durable := w.engine.DurableSeq()
	tick := peer.Msg(peer.Tick{Durable: durable})
	w.mergeWoken()
	for _, m := range w.awake {
		if m.gone.Load() {
			continue
		}
		if m != taken {
			w.routine = m.mailbox.TakeWaiting(w.routine[:0])
			w.handle(m, w.routine)
		}
		m.peer.Handle(tick, &w.out)
	}
	nap := peer.Msg(peer.Nap{Durable: durable})
	for _, m := range append(w.logNaps(), w.nextNaps()...) {
		if !m.awake && !m.gone.Load() {
			w.wake(m)
			m.peer.Handle(nap, &w.out)
		}
	}
	return true
}

// wake gives a member ticks again, until it is found asleep.
func (w *raftWorker) wake(m *member) {
	if !m.awake {
		m.unpack()
		m.awake = true
		w.woken = append(w.woken, m)
	}
}

// release frees the buffers and caches of a hibernating member, and packs its peer.
func (w *raftWorker) release(m *member) {
	m.mailbox.Trim()
	m.peer.Trim()
	if m.packed = m.peer.Pack(); m.packed != nil {
		m.peer = nil
	}
	if log, ok := w.log.Region(m.region); ok {
		log.Forget()
	}
}

// mergeWoken moves the members in w.woken to w.awake.
func (w *raftWorker) mergeWoken() {
	if len(w.woken) == 0 {
		return
	}
	w.awake = append(w.awake, w.woken...)
	clear(w.woken)
	w.woken = w.woken[:0]
	slices.SortFunc(w.awake, byRegion)
}

// nextNaps returns the members whose turn it is at this tick. Each has one turn in
// Config.SleepHeartbeatInterval.
func (w *raftWorker) nextNaps() []*member {
	interval, n := w.napTicks, len(w.members)
	from, to := n*w.naps/interval, n*(w.naps+1)/interval
	w.naps = (w.naps + 1) % interval
	return w.members[from:to]
}

// logNaps returns the members that must compact their logs at this tick, even if they hibernate.
// Their usual turn may be minutes away. The disk of another store counts too, because a follower
// compacts only what its leader has proposed.
func (w *raftWorker) logNaps() (due []*member) {
	if w.naps%w.logGCTicks != 0 || max(w.disk.Level(), w.out.Stores.Disk) < diskguard.Low {
		return nil
	}
	for _, m := range w.members {
		if log, ok := w.log.Region(m.region); ok && log.Bytes() >= peer.CutBytes {
			due = append(due, m)
		}
	}
	return due
}

func byRegion(a, b *member) int { return cmp.Compare(a.region, b.region) }

// schedule puts a member with messages, or a new one, into the next round.
func (w *raftWorker) schedule(m *member) {
	if !w.ready.Push(m) {
		w.closeMailbox(m, w.stopping()) // the loop has stopped
	}
}

// remove stops a peer that has left the router, and answers its pending requests.
func (w *raftWorker) remove(m *member) {
	m.unpack()
	notFound := &region.NotFound{Region: m.region}
	w.closeMailbox(m, notFound)
	m.peer.Stop(notFound, "the replica has left this store")
	if m.peer.HoldsSnapshot() {
		w.arrivals.release(m.region)
	}
	if at := slices.Index(w.members, m); at >= 0 {
		w.members = slices.Delete(w.members, at, at+1)
	}
}

// register wakes a scheduled member, and adds it to w.members if it is new.
func (w *raftWorker) register(m *member) {
	w.wake(m)
	if m.registered {
		return
	}
	m.registered = true
	at, _ := slices.BinarySearchFunc(w.members, m, byRegion)
	w.members = slices.Insert(w.members, at, m)
}

// Stop answers the pending requests of all the worker's peers.
func (w *raftWorker) Stop() {
	for _, m := range w.ready.Close() {
		w.register(m)
	}
	for _, m := range w.members {
		m.unpack()
		w.closeMailbox(m, w.stopping())
		m.peer.Stop(w.stopping(), "the store is stopping")
	}
}

// closeMailbox closes a mailbox and answers the requests in it with why.
func (w *raftWorker) closeMailbox(m *member, why error) {
	for _, msg := range m.mailbox.Close() {
		peer.Reject(msg, why)
		w.pending.removeMessages(msg)
		if msg, ok := msg.(peer.RaftMessage); ok && msg.Message.GetMessage().GetMsgType() == eraftpb.MessageType_MsgSnapshot {
			w.arrivals.release(m.region)
		}
	}
}
