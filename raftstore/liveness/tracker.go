package liveness

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/raftstore/internal/diskguard"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// Options connect a Tracker to its store. The functions must not block.
type Options struct {
	StoreID     uint64
	Incarnation uint64 // random, and not 0

	TickInterval   time.Duration
	HeartbeatTicks int // between two pings
	ElectionTicks  int // of silence end a trust
	DownTicks      int // of silence make leaders report a store's replicas as down

	Now     func() time.Duration // the monotonic clock of leases
	Disk    func() int32         // returns how full this store's disk is
	Send    func([]*raft_serverpb.RaftMessage)
	Changed func(store uint64) // notifies the peers of regions with a replica on that store
}

// Tracker is the loop that tracks which stores are alive. Its methods are safe for concurrent
// use. Only Step calls Options.Send and Options.Changed, and it holds no lock meanwhile.
type Tracker struct {
	options Options
	loop.Signal
	table atomic.Pointer[peer.Stores] // the published state; replaced as a whole

	condition atomic.Uint64 // of this store, for its pings

	mu      sync.Mutex
	others  map[uint64]*otherStore
	number  uint64 // of the last trust
	ticks   uint64
	answers []*raft_serverpb.RaftMessage // to be sent
	pings   bool                         // it is time to send them
	changed []uint64                     // stores to pass to Options.Changed
}

// otherStore is the tracked state of another store.
type otherStore struct {
	incarnation uint64  // as of its newest ping
	disk        int32   // its disk level in that ping
	remarks     remarks // of that ping
	trusted     uint64  // the number of our trust; 0: none
	quiet       int     // ticks since its last ping

	shared     bool // we share a region with it, so it gets our pings
	unanswered int  // ticks since its last answer
	trust      peer.Trust
	heard      time.Duration
	roundTrip  roundTrip

	oneWay int // ticks for which its pings have arrived, and our messages have not
}

// brokenAfter is how long messages must be lost before a link counts as broken, unless two election
// time-outs are longer. It exceeds the time that stores take to connect to one that has restarted.
const brokenAfter = 3 * time.Second

// maxOtherStores bounds the number of tracked stores.
const maxOtherStores = 10_000

// New returns a Tracker that knows no other store.
func New(o Options) *Tracker {
	t := &Tracker{options: o, Signal: loop.NewSignal(), others: map[uint64]*otherStore{}}
	t.table.Store(&peer.Stores{})
	return t
}

// Stores returns the current state of the other stores. The caller must not modify it.
func (t *Tracker) Stores() *peer.Stores { return t.table.Load() }

// SetCondition sets the number with which this store's pings describe its fitness to lead.
func (t *Tracker) SetCondition(c uint64) { t.condition.Store(c) }

// Condition returns the last argument of SetCondition.
func (t *Tracker) Condition() uint64 { return t.condition.Load() }

// Stop implements loop.Loop. No request waits for a Tracker.
func (t *Tracker) Stop() {}

// Add records that this store shares a region with another one.
func (t *Tracker) Add(store uint64) {
	if t.table.Load().Of(store).Shared {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if o := t.other(store); o != nil {
		o.shared = true
		t.publish()
	}
}

// other returns a store's entry, which it creates if needed. It returns nil for an invalid
// id or a full table.
// REQUIRES: t.mu is held.
func (t *Tracker) other(store uint64) *otherStore {
	o := t.others[store]
	if o == nil && store != 0 && store != t.options.StoreID && len(t.others) < maxOtherStores {
		o = &otherStore{}
		t.others[store] = o
	}
	return o
}

// Tick advances the time-outs by one tick and schedules the pings that are due.
func (t *Tracker) Tick() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ticks++
	if len(t.others) == 0 {
		return
	}
	election, before := t.options.ElectionTicks, len(t.changed)
	down := t.options.DownTicks
	for _, id := range t.ids() {
		o := t.others[id]
		if o.quiet++; o.quiet == election && o.trusted != 0 {
			o.trusted = 0
			t.changed = append(t.changed, id)
		}
		if o.trusted != 0 && (o.remarks.unheard || t.silent(o)) {
			o.oneWay++
		} else {
			o.oneWay = 0
		}
		if !o.shared {
			continue
		}
		// After a long silence the leaders report the store's replicas as down.
		if o.unanswered++; o.unanswered == election || o.unanswered == down {
			t.changed = append(t.changed, id)
		}
	}
	if t.ticks%uint64(t.options.HeartbeatTicks) == 0 {
		t.pings = true
	}
	if t.pings || len(t.changed) > before {
		t.publish()
		t.Wake()
	}
}

// silent reports whether our pings to a store have had no answer for an election time-out.
func (t *Tracker) silent(o *otherStore) bool {
	return o.shared && o.unanswered >= t.options.ElectionTicks
}

func (t *Tracker) ids() []uint64 { return slices.Sorted(maps.Keys(t.others)) }

// Retain directs the pings to the stores with a replica of one of the regions. It forgets any other
// store unless it still trusts it.
func (t *Tracker) Retain(regions []*metapb.Region) {
	shared := map[uint64]bool{}
	for _, r := range regions {
		for _, p := range r.Peers {
			shared[p.StoreId] = true
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for id := range shared {
		t.other(id)
	}
	for id, o := range t.others {
		if o.shared = shared[id]; !o.shared && o.trusted == 0 {
			delete(t.others, id)
		}
	}
	t.publish()
}

// Receive handles a message of region 0, and reports whether it was a valid ping or answer.
// REQUIRES: admission.Decide has checked the envelope.
func (t *Tracker) Receive(m *raft_serverpb.RaftMessage) bool {
	from, context := m.FromPeer.StoreId, m.Message.Context
	switch m.Message.MsgType {
	case eraftpb.MessageType_MsgHeartbeat:
		if p, ok := decodePing(context); ok {
			t.onPing(from, p, remarksOf(m.Message))
			return true
		}
	case eraftpb.MessageType_MsgHeartbeatResponse:
		if a, ok := decodeAnswer(context); ok {
			t.onAnswer(from, a)
			return true
		}
	default:
	}
	return false
}

func (t *Tracker) onPing(from uint64, p ping, r remarks) {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.other(from)
	if o == nil {
		return
	}
	o.quiet = 0
	if p.disk != diskguard.HasRoom {
		r.condition |= uint64(fitness.FullDisk) // earlier releases send only the level
	}
	if o.disk != p.disk || o.remarks != r {
		o.disk, o.remarks = p.disk, r
		t.publish()
	}
	if o.trusted == 0 || o.incarnation != p.incarnation {
		if o.trusted != 0 {
			t.changed = append(t.changed, from)
		}
		t.number++
		o.incarnation, o.trusted = p.incarnation, t.number
		t.publish()
	}
	a := answer{ping: p, trust: peer.Trust{Life: t.options.Incarnation, Number: o.trusted}}
	t.answers = append(t.answers, t.message(from, eraftpb.MessageType_MsgHeartbeatResponse, a.encode()))
	t.Wake()
}

func (t *Tracker) onAnswer(from uint64, a answer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.others[from]
	if o == nil || a.incarnation != t.options.Incarnation || a.at > t.options.Now() {
		return // to an earlier incarnation
	}
	silent := o.unanswered >= t.options.ElectionTicks
	switch {
	case a.trust == o.trust:
		o.heard = max(o.heard, a.at)
	case a.at > o.heard || o.trust == peer.Trust{}:
		o.trust, o.heard = a.trust, a.at
		t.changed = append(t.changed, from)
	default:
		return // a late answer under an older trust
	}
	o.unanswered = 0
	o.roundTrip.observe(t.options.Now() - a.at)
	if silent {
		t.changed = append(t.changed, from)
	}
	t.publish()
	if len(t.changed) > 0 {
		t.Wake()
	}
}

// publish replaces the table that Stores returns.
// REQUIRES: t.mu is held.
func (t *Tracker) publish() {
	table := &peer.Stores{ByID: make(map[uint64]peer.StoreLiveness, len(t.others))}
	broken := max(2*t.options.ElectionTicks, int(brokenAfter/t.options.TickInterval))
	for id, o := range t.others {
		known := peer.StoreLiveness{
			Trusted: o.trusted, Trust: o.trust, Heard: o.heard, Shared: o.shared, Disk: o.disk,
			Condition: o.remarks.condition,
			RoundTrip: o.roundTrip.least,
			OneWay:    o.oneWay > broken-t.options.ElectionTicks, // the count began after that time-out
			Unheard:   o.shared && o.unanswered >= broken && o.trusted == 0,
		}
		table.Disk = max(table.Disk, o.disk)
		if t.silent(o) {
			known.Silent = time.Duration(o.unanswered) * t.options.TickInterval
		}
		table.ByID[id] = known
	}
	t.table.Store(table)
}

// Step sends the queued pings and answers, and notifies peers of changes.
func (t *Tracker) Step() bool {
	t.mu.Lock()
	messages, changed := t.answers, t.changed
	if t.pings {
		p := ping{incarnation: t.options.Incarnation, at: t.options.Now(), disk: t.options.Disk()} // taken before it is sent
		for _, id := range t.ids() {
			if o := t.others[id]; o.shared {
				m := t.message(id, eraftpb.MessageType_MsgHeartbeat, p.encode())
				remarks{condition: t.Condition(), unheard: t.silent(o) && o.trusted == 0}.addTo(m.Message)
				messages = append(messages, m)
			}
		}
	}
	t.answers, t.changed, t.pings = nil, nil, false
	t.mu.Unlock()

	t.options.Send(messages)
	slices.Sort(changed)
	for _, id := range slices.Compact(changed) {
		t.options.Changed(id)
	}
	return len(messages)+len(changed) > 0
}

func (t *Tracker) message(to uint64, kind eraftpb.MessageType, context []byte) *raft_serverpb.RaftMessage {
	return &raft_serverpb.RaftMessage{
		FromPeer: &metapb.Peer{StoreId: t.options.StoreID},
		ToPeer:   &metapb.Peer{StoreId: to},
		Message:  &eraftpb.Message{MsgType: kind, Context: context},
	}
}
