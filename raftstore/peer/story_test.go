package peer_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/snap"
)

// A story is a group of peers of region 10, one a store, driven by hand. The
// peer on store n is 100+n; a tick is 100 ms.
//
//	group stores=(1 2 3)     make it; the stores sync and apply in settle only;
//	                         raft= names one of rafts
//	merge store=1            prepare a merge, without a target
//	campaign store=1         stand for election
//	force store=1 lost=(2,3) lead without the majority that was on those stores
//	demote store=1 stores=(2,3)   their voters are to be learners
//	tick store=1 n=3         let time pass for one store; all=true for all
//	propose store=1 name=a   a write; term= makes it conditional, version= another
//	                         epoch, ref-term=, peer=, on= other checks, size= bytes, alone
//	read store=1 name=r      a read through the peer; replica: on any replica; stale;
//	                         index= found under a lease
//	transfer store=1 to=2    hand leadership on
//	split store=1 name=s key=m id=20 ids=(21,22,23)   a split; version= another epoch
//	measured store=1 bytes=  what a walk over the region found; keys=, version=
//	round store=1            take what the peer wants done and hold it: nothing is
//	                         delivered, synced or applied; what is said is printed
//	settle                   deliver, sync and apply everything until nothing moves
//	cut store=1 / heal       lose all messages from and to a store
//	arrive / fail            what became of the snapshots that were sent; gone
//	lag store=1 / catch-up   what is committed there is not applied
//	forge from=1 to=2        a heartbeat of the leader's term; commit=
//	lose type=MsgAppend      lose all messages of a type
//	deafen store=1           lose all messages to a store
//	lease store=1            may it read alone?
//	rows store=1 are=other   what its rows hash to; are=unreadable; slow: not before "hash"
//	check store=1            are the replicas the same? It ends after 30 ticks.
//	hash store=1             the hashing that was slow is done
//	status                   every peer in a line
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &story{t: t}
		datadriven.RunTest(t, path, s.run)
	})
}

type story struct {
	t      *testing.T
	stores []*store
	lost   string   // type of the messages that are lost
	lines  []string // said during the command under way
	sent   []sentSnapshot
	sizes  bool // the story tells of scans
}

// sentSnapshot is a snapshot on its way.
type sentSnapshot struct {
	from *store
	task *peer.SendSnapshot
}

type store struct {
	id      uint64
	now     time.Duration
	peer    *peer.Peer
	log     *logstore.Store
	engine  *memdb.Engine
	applier *apply.Applier
	held    []*peer.Output // taken and not carried out
	cut     bool
	deaf    bool
	lags    bool         // its apply worker stands still
	unready []apply.Task // for it

	rows   string // what its rows hash to
	slow   bool   // its hashes wait
	hashed []*peer.Hashed
}

func (s *story) say(format string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf(format, args...))
}

func (s *story) run(t *testing.T, d *datadriven.TestData) string {
	s.t, s.lines = t, nil
	switch d.Cmd {
	case "group":
		var ids []uint64
		d.ScanArgs(t, "stores", &ids)
		s.group(ids, d)
	case "force":
		m := &peer.ForceLead{Reply: &reply{s, "force"}}
		d.ScanArgs(t, "lost", &m.Lost)
		s.handle(s.store(d), m)
	case "demote":
		s.demote(d)
	case "merge":
		s.handle(s.store(d), &peer.ProposeAdmin{Ref: s.ref(d), Reply: &reply{s, "merge"}, Command: &raft_cmdpb.AdminRequest{
			CmdType: raft_cmdpb.AdminCmdType_PrepareMerge,
		}})
	case "campaign":
		s.handle(s.store(d), peer.Campaign{})
	case "tick":
		n := 1
		d.MaybeScanArgs(t, "n", &n)
		for range n {
			for _, st := range s.stores {
				if d.HasArg("all") || st == s.store(d) {
					st.now += 100 * time.Millisecond
					s.handle(st, peer.Tick{Durable: st.engine.DurableSeq()})
				}
			}
			if d.HasArg("all") {
				s.settle()
			}
		}
	case "propose":
		s.propose(d)
	case "read":
		var name string
		d.ScanArgs(t, "name", &name)
		m := &peer.Read{Ref: s.ref(d), Reply: &reply{s, name}}
		d.MaybeScanArgs(t, "index", &m.Index)
		s.handle(s.store(d), m)
	case "split":
		s.split(d)
	case "measured":
		s.measured(d)
	case "round":
		s.round(s.store(d))
	case "settle":
		s.settle()
	case "flush":
		require.NoError(t, s.store(d).engine.Flush(t.Context()))
	case "cut":
		s.store(d).cut = true
	case "arrive", "fail":
		s.arrive(d)
	case "lag":
		s.store(d).lags = true
	case "catch-up":
		s.store(d).lags = false
	case "lose":
		d.ScanArgs(t, "type", &s.lost)
	case "deafen":
		s.store(d).deaf = true
	case "heal":
		s.lost = ""
		for _, st := range s.stores {
			st.cut, st.deaf = false, false
		}
	case "unreachable":
		var on uint64
		d.ScanArgs(t, "on", &on)
		s.handle(s.store(d), peer.Unreachable{Store: on})
	case "forge":
		s.forge(d)
	case "stop":
		st := s.store(d)
		st.peer.Stop(&region.Stopping{Store: st.id}, "the store is stopping")
	case "lease":
		st := s.store(d)
		s.say("store %d may read alone: %v", st.id, st.peer.Published().View().MayRead(st.now))
	case "transfer":
		var to uint64
		d.ScanArgs(t, "to", &to)
		s.handle(s.store(d), &peer.ProposeAdmin{Ref: s.ref(d), Reply: &reply{s, "transfer"}, Command: &raft_cmdpb.AdminRequest{
			CmdType:        raft_cmdpb.AdminCmdType_TransferLeader,
			TransferLeader: &raft_cmdpb.TransferLeaderRequest{Peer: &metapb.Peer{Id: 100 + to}},
		}})
	case "rows":
		st := s.store(d)
		d.MaybeScanArgs(t, "are", &st.rows)
		st.slow = d.HasArg("slow")
	case "hash":
		s.hash(s.store(d))
	case "check":
		s.handle(s.store(d), peer.CheckConsistency{})
	case "status":
		s.status()
	default:
		t.Fatalf("unknown command %s", d.Cmd)
	}
	if len(s.lines) == 0 {
		return "ok\n"
	}
	return strings.Join(s.lines, "\n") + "\n"
}

func (s *story) store(d *datadriven.TestData) *store {
	var id uint64
	d.MaybeScanArgs(s.t, "store", &id)
	for _, st := range s.stores {
		if st.id == id {
			return st
		}
	}
	return nil
}

// arrive ends the sending of all snapshots.
func (s *story) arrive(d *datadriven.TestData) {
	sent := s.sent
	s.sent = nil
	for _, t := range sent {
		to := t.task.Message.ToPeer
		m := &peer.SnapshotSent{To: to.Id, Index: t.task.Key.Index, Gone: d.HasArg("gone")}
		if d.Cmd == "fail" {
			m.Err = errors.New("it did not arrive")
		} else {
			s.handle(s.stores[to.StoreId-1], peer.RaftMessage{Message: t.task.Message})
		}
		s.handle(t.from, m)
	}
}

// build makes a snapshot without rows.
func (s *story) build(st *store) {
	source, err := st.applier.Source(peer.MembersOf(st.applier.Region()))
	require.NoError(s.t, err)
	manifest := snap.Manifest{Key: source.Key, Bytes: 100}
	s.say("store %d: builds a snapshot at %d", st.id, source.Index)
	s.handle(st, &peer.SnapshotBuilt{Snapshot: apply.Snapshot{Region: st.applier.Region(), Manifest: manifest}})
}

func (s *story) group(ids []uint64, d *datadriven.TestData) {
	r := &metapb.Region{Id: 10, StartKey: []byte("b"), EndKey: []byte("y"), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 3}}
	for _, id := range ids {
		r.Peers = append(r.Peers, &metapb.Peer{Id: 100 + id, StoreId: id})
	}
	config := peer.Config{
		HeartbeatTicks: 2, ElectionTicks: 10, ElectionTicksMax: 20, Lease: 700 * time.Millisecond,
		MaxMessageBytes: 1 << 20, MaxInflightMessages: 256,
		MergedEntryBytes: 1000, MergedEntryOps: 100, InflightEntries: 2, InflightReads: 1,
		LogGCTicks: 5, LogGCEntries: 2, LogGCMaxEntries: 8, LogGCMaxBytes: 1 << 20, RegionHeartbeatTicks: 100, DownPeerTicks: 30, NewcomerTicks: 200, StaleTicks: 600, TickInterval: 100 * time.Millisecond,
		MaxUncommittedBytes: 2000, SplitCheckTicks: 1 << 30, CheckTicks: 30, RegionMaxBytes: 1000, RegionMaxKeys: 1000,
	}
	s.sizes = d.MaybeScanArgs(s.t, "split-check", &config.SplitCheckTicks)
	var kind string
	d.MaybeScanArgs(s.t, "raft", &kind)
	for _, id := range ids {
		st := &store{id: id, engine: memdb.New(memdb.Options{FlushBytes: -1}), rows: "same"}
		var err error
		st.log, err = logstore.Open(vfs.NewMem(), "log", logstore.Options{SegmentBytes: 1 << 20, Rand: rand.New(rand.NewPCG(id, 2)), Go: func(f func()) { f() }})
		require.NoError(s.t, err)
		s.t.Cleanup(func() { require.NoError(s.t, st.log.Close()) })
		g := &logstore.Group{}
		g.SetHardState(10, &eraftpb.HardState{Term: keys.InitialTerm, Commit: keys.InitialIndex})
		g.Compact(10, keys.InitialIndex, keys.InitialTerm)
		require.NoError(s.t, st.log.Write(g))
		log, _ := st.log.Region(10)
		_, applied := apply.InitialState(r, keys.InitialIndex, keys.InitialTerm)
		st.applier = apply.NewApplier(r, applied)
		st.peer, err = peer.New(peer.Options{
			Config: &config, Region: r, Self: region.PeerOn(r, id), Log: log, NewRaft: rafts[kind],
			Applied: keys.InitialIndex, Term: keys.InitialTerm, Restarted: d.HasArg("restarted"), Snapshots: d.HasArg("snapshots"), Rand: rand.New(rand.NewPCG(id, 3)),
		})
		require.NoError(s.t, err)
		s.stores = append(s.stores, st)
	}
}

func (s *story) ref(d *datadriven.TestData) region.Ref {
	ref := region.Ref{Region: 10, Epoch: region.Epoch{ConfVer: 1, Version: 3}}
	d.MaybeScanArgs(s.t, "version", &ref.Epoch.Version)
	d.MaybeScanArgs(s.t, "conf", &ref.Epoch.ConfVer)
	d.MaybeScanArgs(s.t, "ref-term", &ref.Term)
	d.MaybeScanArgs(s.t, "peer", &ref.Peer)
	d.MaybeScanArgs(s.t, "on", &ref.Store)
	ref.Replica, ref.Stale = d.HasArg("replica"), d.HasArg("stale")
	return ref
}

// forge has a heartbeat arrive that nobody sent.
func (s *story) forge(d *datadriven.TestData) {
	var from, to, commit uint64
	d.ScanArgs(s.t, "from", &from)
	d.ScanArgs(s.t, "to", &to)
	d.MaybeScanArgs(s.t, "commit", &commit)
	target := s.stores[to-1]
	s.handle(target, peer.RaftMessage{Message: &raft_serverpb.RaftMessage{Message: &eraftpb.Message{
		MsgType: eraftpb.MessageType_MsgHeartbeat, From: 100 + from, To: 100 + to,
		Term: target.peer.Published().View().Term, Commit: commit, Context: raft.EncodeRound(1),
	}}})
}

func (s *story) propose(d *datadriven.TestData) {
	var name string
	d.ScanArgs(s.t, "name", &name)
	size := 1
	d.MaybeScanArgs(s.t, "size", &size)
	ref := s.ref(d)
	m := &peer.Propose{Ref: ref, Ops: 1, Alone: d.HasArg("alone"), Reply: &reply{s, name}}
	d.MaybeScanArgs(s.t, "term", &m.Term)
	ops := []engine.Op{{CF: engine.Raw, Key: []byte(name), Value: make([]byte, size)}}
	m.Entry = apply.AppendWrite(nil, &apply.Command{Version: ref.Epoch.Version, Ops: ops})
	s.handle(s.store(d), m)
}

func (s *story) split(d *datadriven.TestData) {
	var name, key string
	child := &raft_cmdpb.SplitRequest{}
	d.ScanArgs(s.t, "name", &name)
	d.ScanArgs(s.t, "key", &key)
	d.ScanArgs(s.t, "id", &child.NewRegionId)
	d.ScanArgs(s.t, "ids", &child.NewPeerIds)
	child.SplitKey = []byte(key)
	s.handle(s.store(d), &peer.ProposeAdmin{Ref: s.ref(d), Reply: &reply{s, name}, Command: &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_BatchSplit,
		Splits:  &raft_cmdpb.BatchSplitRequest{RightDerive: true, ShareSourceRegionSize: true, Requests: []*raft_cmdpb.SplitRequest{child}},
	}})
}

// demote asks for the voters on some stores to become learners.
func (s *story) demote(d *datadriven.TestData) {
	var stores []uint64
	d.ScanArgs(s.t, "stores", &stores)
	changes := &raft_cmdpb.ChangePeerV2Request{}
	for _, id := range stores {
		changes.Changes = append(changes.Changes, &raft_cmdpb.ChangePeerRequest{
			ChangeType: eraftpb.ConfChangeType_AddLearnerNode, Peer: &metapb.Peer{Id: 100 + id, StoreId: id, Role: metapb.PeerRole_Learner},
		})
	}
	s.handle(s.store(d), &peer.ProposeAdmin{Ref: s.ref(d), Reply: &reply{s, "demote"}, Command: &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_ChangePeerV2, ChangePeerV2: changes,
	}})
}

func (s *story) measured(d *datadriven.TestData) {
	m := peer.Measured{Version: 3}
	d.MaybeScanArgs(s.t, "bytes", &m.Size.Bytes)
	d.MaybeScanArgs(s.t, "keys", &m.Size.Keys)
	d.MaybeScanArgs(s.t, "version", &m.Version)
	m.Cut = d.HasArg("cut")
	s.handle(s.store(d), m)
}

// reply says who was answered what.
type reply struct {
	story *story
	name  string
}

func (r *reply) Answer(err error) {
	if err == nil {
		r.story.say("%s: applied", r.name)
	} else {
		r.story.say("%s: %T: %v", r.name, err, err)
	}
}

func (r *reply) AnswerRead(v *peer.View, err error) {
	if err == nil {
		r.story.say("%s: may read in term %d", r.name, v.Term)
	} else {
		r.story.say("%s: %T: %v", r.name, err, err)
	}
}

// handle gives a message to a peer without asking what it wants done.
func (s *story) handle(st *store, m peer.Msg) {
	out := s.pendingOutput(st)
	st.peer.Handle(m, out)
	s.describe(st, out)
}

// pendingOutput is the output that the next round of a store fills.
func (s *story) pendingOutput(st *store) *peer.Output {
	out := &peer.Output{Group: &logstore.Group{}}
	st.held = append(st.held, out)
	return out
}

// round takes what a peer wants done.
func (s *story) round(st *store) {
	out := s.pendingOutput(st)
	st.peer.Output(st.now, out)
	s.describe(st, out)
}

func (s *story) describe(st *store, out *peer.Output) {
	for _, r := range out.Roles {
		s.say("store %d: %v of term %d, leader %d", st.id, r.Role, r.Term, r.Leader)
	}
	if c := out.Counters; c.Proposed > 0 {
		s.say("store %d: %d proposals in %d entries", st.id, c.Proposals, c.Proposed)
	}
	if c := out.Counters; c.ReadRounds > 0 {
		s.say("store %d: %d read rounds", st.id, c.ReadRounds)
	}
	if c := out.Counters; c.Compactions > 0 {
		s.say("store %d: proposes a compaction", st.id)
	}
	for _, e := range out.Lifecycle {
		if split, ok := e.(*peer.Split); ok {
			s.say("store %d: region %d is split; %d begin here, at once: %v, with about %d bytes", st.id, split.Was.Id, len(split.Created), split.Campaign, split.Size.Bytes)
		}
	}
	for _, c := range out.Checked {
		said := []string{"comes to nothing", "it holds the same", "it holds something else", "nobody is right"}[c.Verdict]
		s.say("store %d: check: %s%s", st.id, said, strings.Replace(c.Found, "as of", ": as of", 1))
	}
	for _, t := range out.Tasks {
		switch t := t.(type) {
		case *peer.CheckSplit:
			if s.sizes {
				s.say("store %d: asks for a walk over region %d, version %d, and has time: %v", st.id, t.Region.Id, t.Region.RegionEpoch.Version, t.Survey)
			}
		case *peer.ReportSplit:
			s.say("store %d: reports %d parts", st.id, len(t.Regions))
		case *peer.Heartbeat:
			h := t.Request
			s.say("store %d: reports region %d term %d, %d pending, %d down", st.id, h.Region.Id, h.Term, len(h.PendingPeers), len(h.DownPeers))
		case *peer.SendSnapshot:
			s.say("store %d: sends a snapshot at %d to %d", st.id, t.Key.Index, t.Message.ToPeer.StoreId)
			s.sent = append(s.sent, sentSnapshot{st, t})
		case *peer.CancelSnapshot:
			s.say("store %d: cancels the snapshot to %d", st.id, t.Store)
		case *peer.ReleaseSnapshot:
			s.say("store %d: gives up the file of a snapshot", st.id)
		default: // the stories do not show the other tasks
		}
	}
}

func (s *story) apply(st *store, round *apply.Round, task apply.Task) {
	switch task := task.(type) {
	case *apply.Entries:
		require.NoError(s.t, round.Apply(st.applier, task))
	case *apply.Capture:
		require.NoError(s.t, round.Write())
		s.build(st)
	case *apply.Install:
		require.NoError(s.t, round.Finish(st.applier, task.Snapshot))
		s.say("store %d: installs the snapshot at %d", st.id, task.Snapshot.Manifest.Index)
	case *apply.Open, *apply.Finish:
		s.t.Fatalf("a peer asks for %T", task)
	default: // the other tasks change nothing that a story shows
	}
}

// settle carries everything out until nothing moves: rounds in the order of the
// stores, and after each the log, the messages and the apply.
func (s *story) settle() {
	for moved := true; moved; {
		moved = false
		for _, st := range s.stores {
			s.round(st)
			held := st.held
			st.held = nil
			for _, out := range held {
				moved = s.carryOut(st, out) || moved
			}
		}
	}
}

func (s *story) carryOut(st *store, out *peer.Output) (did bool) {
	require.NoError(s.t, out.Err)
	for _, r := range out.Rejections {
		s.say("store %d: refused: %v", st.id, r.Err)
	}
	for _, q := range out.Quarantined {
		s.say("store %d: quarantined: %v", st.id, q.Err)
	}
	s.deliver(st, out.Messages)
	if !out.Group.Empty() {
		require.NoError(s.t, st.log.Write(out.Group))
		did = true
	}
	s.deliver(st, out.AfterSync)
	for _, mark := range out.Persisted {
		s.handle(st, peer.Persisted{Number: mark.Number})
	}
	st.unready = append(st.unready, out.Apply...)
	if st.lags {
		return did || len(out.Messages)+len(out.AfterSync) > 0
	}
	var results []apply.Result
	round := apply.NewRound(st.engine, func(r apply.Result) { results = append(results, r) })
	round.Store = st.id
	round.OnHash = func(h apply.Hashing) {
		h.View.Close()
		hashed := &peer.Hashed{Index: h.Index, Hash: []byte(st.rows)}
		if st.rows == "unreadable" {
			hashed.Hash = nil
		}
		st.hashed = append(st.hashed, hashed)
	}
	for _, task := range st.unready {
		s.apply(st, round, task)
	}
	st.unready = nil
	require.NoError(s.t, round.Write())
	for _, result := range results {
		s.handle(st, &peer.Applied{Result: result})
		did = true
	}
	if !st.slow && len(st.hashed) > 0 {
		s.hash(st)
		did = true
	}
	return did || len(out.Messages)+len(out.AfterSync) > 0
}

// hash tells a peer what its rows hash to.
func (s *story) hash(st *store) {
	hashed := st.hashed
	st.hashed = nil
	for _, h := range hashed {
		s.handle(st, h)
	}
}

func (s *story) deliver(from *store, messages []*raft_serverpb.RaftMessage) {
	for _, m := range messages {
		for _, to := range s.stores {
			switch {
			case to.id != m.ToPeer.StoreId || to.cut || to.deaf || from.cut:
			case m.ExtraMsg.GetType() == peer.HashReportType:
				s.say("store %d: tells store %d what it holds", from.id, to.id)
				s.handle(to, &peer.HashReport{Peer: m.FromPeer.Id, Index: m.ExtraMsg.Index, Hash: m.ExtraCtx})
			case m.Message.MsgType.String() != s.lost:
				s.handle(to, peer.RaftMessage{Message: m})
			}
		}
	}
}

func (s *story) status() {
	for _, st := range s.stores {
		p := st.peer.Published()
		v := p.View()
		log, _ := st.log.Region(10)
		s.say("store %d: %v of term %d, leader %d, committed %d, applied %d, log %d to %d",
			st.id, v.Role, v.Term, v.Leader.GetId(), p.Committed(), p.Applied(), log.FirstIndex(), log.LastIndex())
	}
}
