package apply

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A script of committed entries and what they become.
//
//	region [version=3] [applied=5]   a region [b, y), and a fresh round
//	entry index=6 term=6 [version=3] one entry; each line of the input is a command:
//	                                 put CF KEY VALUE, delete CF KEY, range CF FROM TO,
//	                                 unchanged CF KEY PREFIX, floor NUMBER,
//	                                 several joined by ";"; no input is an empty entry;
//	                                 "compact INDEX" and "split KEY=ID/PEER/PEER ..." are
//	                                 administrative commands, [left] keeps the id there,
//	                                 and so are "hash" and "verify INDEX HASH"
//	state region=ID [ended=CONFVER]  what the engine holds of another region before
//	write                            end the round: batches, answers and results
//
// Batches and answers are printed in the order in which they happen.
func TestRounds(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if strings.Contains(path, "fuzz") {
			return
		}
		s := &script{}
		datadriven.RunTest(t, path, s.run)
	})
}

type script struct {
	out     strings.Builder
	engine  *recordingEngine
	applier *Applier
	round   *Round
	results []Result // not yet printed
}

// recordingEngine prints what is written to it.
type recordingEngine struct {
	engine.Engine
	out    *strings.Builder
	limits engine.Limits
}

func (e *recordingEngine) Limits() engine.Limits { return e.limits }

func (e *recordingEngine) Write(b *engine.Batch) (uint64, error) {
	seq, err := e.Engine.Write(b)
	fmt.Fprintf(e.out, "batch %d\n", seq)
	for line := range strings.Lines(b.String()) {
		fmt.Fprintf(e.out, "  %s", line)
	}
	return seq, err
}

func (e *recordingEngine) DeleteRange(cf engine.CF, from, to []byte) (uint64, error) {
	seq, err := e.Engine.DeleteRange(cf, from, to)
	end := "the end"
	if to != nil {
		end = fmt.Sprintf("%q", to)
	}
	fmt.Fprintf(e.out, "delete %s from %q to %s\n", cf, from, end)
	return seq, err
}

type printedReply struct {
	out  *strings.Builder
	name string
}

func (r printedReply) Answer(err error) {
	if err == nil {
		fmt.Fprintf(r.out, "%s: applied\n", r.name)
	} else {
		fmt.Fprintf(r.out, "%s: %v\n", r.name, err)
	}
}

func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	s.out.Reset()
	switch d.Cmd {
	case "region":
		version, applied, end := uint64(3), uint64(5), "y"
		limits := engine.Limits{BatchBytes: 1 << 20, BatchOps: 1000}
		d.MaybeScanArgs(t, "version", &version)
		d.MaybeScanArgs(t, "applied", &applied)
		d.MaybeScanArgs(t, "batch-ops", &limits.BatchOps)
		d.MaybeScanArgs(t, "batch-bytes", &limits.BatchBytes)
		d.MaybeScanArgs(t, "end", &end)
		if end == "none" {
			end = ""
		}
		r := &metapb.Region{Id: 10, StartKey: []byte("b"), EndKey: []byte(end), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: version}}
		var stores []uint64
		d.MaybeScanArgs(t, "stores", &stores)
		for _, id := range stores {
			r.Peers = append(r.Peers, &metapb.Peer{Id: 100 + id, StoreId: id})
		}
		_, state := InitialState(r, applied, 5)
		s.applier = NewApplier(r, state)
		s.engine = &recordingEngine{memdb.New(memdb.Options{}), &s.out, limits}
		s.round = NewRound(s.engine, func(r Result) { s.results = append(s.results, r) })
		s.round.Store = 1
		s.round.OnHash = s.hash
	case "state":
		s.state(t, d)
	case "entry":
		s.entry(t, d)
	case "write":
		require.NoError(t, s.round.Write())
		for _, r := range s.results {
			fmt.Fprintf(&s.out, "region %d: applied %d/%d at sequence %d", r.Region, r.Term, r.Index, r.Sequence)
			for _, c := range r.Changes {
				switch c := c.(type) {
				case *Compacted:
					fmt.Fprintf(&s.out, ", compacted to %d", c.Index)
				case *Split:
					fmt.Fprintf(&s.out, ", split into%s; %d keeps its id; here begin%s", shapes(c.Regions), c.Derived.Id, shapes(c.Created))
				case *HashVerified:
					fmt.Fprintf(&s.out, ", as of %d a quorum holds %q", c.Index, c.Hash)
				default: // the stories do not show the other changes
				}
			}
			fmt.Fprintln(&s.out)
		}
		s.results = nil
	default:
		t.Fatalf("unknown command %s", d.Cmd)
	}
	if s.out.Len() == 0 {
		return "ok\n"
	}
	return s.out.String()
}

func (s *script) entry(t *testing.T, d *datadriven.TestData) {
	e := &eraftpb.Entry{Term: 6}
	version := uint64(3)
	d.ScanArgs(t, "index", &e.Index)
	d.MaybeScanArgs(t, "term", &e.Term)
	d.MaybeScanArgs(t, "version", &version)
	task := &Entries{Region: 10, Entries: []*eraftpb.Entry{e}}
	switch {
	case strings.HasPrefix(d.Input, "compact"):
		var index uint64
		_, err := fmt.Sscanf(d.Input, "compact %d", &index)
		require.NoError(t, err)
		e.Data, err = EncodeAdmin(region.Epoch{ConfVer: 1, Version: 3}, &raft_cmdpb.AdminRequest{
			CmdType:    raft_cmdpb.AdminCmdType_CompactLog,
			CompactLog: &raft_cmdpb.CompactLogRequest{CompactIndex: index, CompactTerm: 6},
		})
		require.NoError(t, err)
	case d.Input == "hash":
		e.Data = encodeAdmin(t, version, &raft_cmdpb.AdminRequest{
			CmdType: raft_cmdpb.AdminCmdType_ComputeHash, ComputeHash: &raft_cmdpb.ComputeHashRequest{},
		})
	case strings.HasPrefix(d.Input, "verify"):
		verify := &raft_cmdpb.VerifyHashRequest{}
		_, err := fmt.Sscanf(d.Input, "verify %d %s", &verify.Index, &verify.Hash)
		require.NoError(t, err)
		e.Data = encodeAdmin(t, version, &raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_VerifyHash, VerifyHash: verify})
	case strings.HasPrefix(d.Input, "split"):
		e.Data = encodeSplit(t, region.Epoch{ConfVer: 1, Version: version}, strings.Fields(d.Input)[1:], !d.HasArg("left"))
		task.Waiters = []Waiter{{Index: e.Index, Replies: []Reply{printedReply{&s.out, "split"}}}}
	case d.Input != "":
		var replies []Reply
		e.Data, replies = encodeLines(t, &s.out, version, d.Input)
		if !d.HasArg("silent") {
			task.Waiters = []Waiter{{Index: e.Index, Replies: replies}}
		}
	}
	if err := s.round.Apply(s.applier, task); err != nil {
		fmt.Fprintf(&s.out, "failed: %v\n", err)
	}
}

func encodeAdmin(t *testing.T, version uint64, r *raft_cmdpb.AdminRequest) []byte {
	data, err := EncodeAdmin(region.Epoch{ConfVer: 1, Version: version}, r)
	require.NoError(t, err)
	return data
}

// hash says what the view shows that is to be hashed.
func (s *script) hash(h Hashing) {
	defer h.View.Close()
	fmt.Fprintf(&s.out, "region %d is to be hashed as of %d:", h.Region.Id, h.Index)
	it := h.View.Iterator(engine.Raw, engine.IterOptions{})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		fmt.Fprintf(&s.out, " %s", it.Key())
	}
	fmt.Fprintln(&s.out)
}

// shapes prints regions: 20[b,f)@5.
func shapes(regions []*metapb.Region) (s string) {
	for _, r := range regions {
		s += fmt.Sprintf(" %d[%s,%s)@%d", r.Id, r.StartKey, r.EndKey, r.RegionEpoch.Version)
	}
	return s
}

func encodeSplit(t *testing.T, epoch region.Epoch, children []string, right bool) []byte {
	split := &raft_cmdpb.BatchSplitRequest{RightDerive: right}
	for _, child := range children {
		key, ids, _ := strings.Cut(child, "=")
		c := &raft_cmdpb.SplitRequest{SplitKey: []byte(key)}
		for i, id := range strings.Split(ids, "/") {
			n, err := strconv.ParseUint(id, 10, 64)
			require.NoError(t, err)
			if i == 0 {
				c.NewRegionId = n
			} else {
				c.NewPeerIds = append(c.NewPeerIds, n)
			}
		}
		split.Requests = append(split.Requests, c)
	}
	data, err := EncodeAdmin(epoch, &raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_BatchSplit, Splits: split})
	require.NoError(t, err)
	return data
}

// state puts the state of another region into the engine.
func (s *script) state(t *testing.T, d *datadriven.TestData) {
	r := &metapb.Region{RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 4}, Peers: []*metapb.Peer{{Id: 21, StoreId: 1}}}
	d.ScanArgs(t, "region", &r.Id)
	local := &raft_serverpb.RegionLocalState{Region: r}
	if d.HasArg("ended") {
		d.ScanArgs(t, "ended", &r.RegionEpoch.ConfVer)
		local.State, r.Peers = raft_serverpb.PeerState_Tombstone, nil
	}
	value, err := EncodeRegionState(local)
	require.NoError(t, err)
	b := &engine.Batch{}
	b.Put(engine.Local, keys.RegionStateKey(r.Id), value)
	_, err = s.engine.Engine.Write(b)
	require.NoError(t, err)
}

func encodeLines(t *testing.T, out *strings.Builder, version uint64, input string) (data []byte, replies []Reply) {
	var commands []byte
	count, total := 0, 0
	for line := range strings.Lines(input) {
		c := &Command{Version: version}
		for part := range strings.SplitSeq(strings.TrimSpace(line), ";") {
			f := strings.Fields(part)
			cf := map[string]engine.CF{"raw": engine.Raw, "lock": engine.Lock, "local": engine.Local}[f[1]]
			switch f[0] {
			case "put":
				c.Ops = append(c.Ops, engine.Op{CF: cf, Key: []byte(f[2]), Value: []byte(strings.Join(f[3:], " "))})
			case "delete":
				c.Ops = append(c.Ops, engine.Op{CF: cf, Key: []byte(f[2]), Delete: true})
			case "unchanged":
				c.Unchanged = append(c.Unchanged, engine.Op{CF: cf, Key: []byte(f[2]), Value: []byte(f[3])})
			case "floor":
				_, err := fmt.Sscan(f[1], &c.Floor)
				require.NoError(t, err)
			case "range":
				to := ""
				if len(f) > 3 {
					to = f[3]
				}
				c.Ranges = append(c.Ranges, engine.Range{CF: cf, From: []byte(f[2]), To: []byte(to)})
			default:
				t.Fatalf("unknown operation %s", f[0])
			}
		}
		before := len(commands)
		commands = AppendJoined(commands, AppendWrite(nil, c), c.Len())
		require.Equal(t, c.Size(), len(commands)-before)
		count, total = count+1, total+c.Len()
		replies = append(replies, printedReply{out, strings.TrimSpace(line)})
	}
	return append(AppendWrites(nil, count, total), commands...), replies
}

// The bytes of an entry are on disks and on the wire: they must not change.
func TestEntryBytes(t *testing.T) {
	var out strings.Builder
	data, _ := encodeLines(t, &out, 3, "put raw key value ; delete lock k\nrange raw a z")
	require.Equal(t, "01010203"+
		"0f"+"03"+"14"+"036b6579"+"0576616c7565"+"22"+"016b"+
		"06"+"03"+"34"+"0161"+"017a", fmt.Sprintf("%x", data))

	admin, err := EncodeAdmin(region.Epoch{ConfVer: 1, Version: 3}, &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_CompactLog, CompactLog: &raft_cmdpb.CompactLogRequest{CompactIndex: 300, CompactTerm: 6},
	})
	require.NoError(t, err)
	require.Equal(t, "0102"+"0103"+"0803"+"2205"+"08ac02"+"1006", fmt.Sprintf("%x", admin))

	require.Equal(t, "0102"+"0103"+"0805"+"6200", fmt.Sprintf("%x", encodeAdmin(t, 3, &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_ComputeHash, ComputeHash: &raft_cmdpb.ComputeHashRequest{},
	})))
	require.Equal(t, "0102"+"0103"+"0806"+"3208"+"0809"+"120168"+"1a0177", fmt.Sprintf("%x", encodeAdmin(t, 3, &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_VerifyHash, VerifyHash: &raft_cmdpb.VerifyHashRequest{Index: 9, Hash: []byte("h"), Context: []byte("w")},
	})))
}

func TestStateBytes(t *testing.T) {
	r := &metapb.Region{Id: 1, EndKey: []byte("z"), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2}, Peers: []*metapb.Peer{{Id: 4, StoreId: 1}}}
	local, applied := InitialState(r, 5, 5)
	b, err := EncodeRegionState(local)
	require.NoError(t, err)
	require.Equal(t, "01"+"1211"+"0801"+"1a017a"+"220408011002"+"2a0408041001", fmt.Sprintf("%x", b))
	back, err := DecodeRegionState(b)
	require.NoError(t, err)
	require.Equal(t, local.String(), back.String())

	b, err = EncodeApplyState(applied)
	require.NoError(t, err)
	require.Equal(t, "01"+"0805"+"120408051005"+"2805", fmt.Sprintf("%x", b))

	for _, bad := range [][]byte{nil, {2}, {1, 0xff}, {1}} {
		_, err := DecodeRegionState(bad)
		require.ErrorAs(t, err, new(*BadState), "%x", bad)
	}
	_, err = DecodeApplyState([]byte{9, 9})
	require.ErrorAs(t, err, new(*BadState))
}

// Whatever bytes a log entry has, applying them is an error or an effect, never a
// panic; and the counts in the head are honest.
func FuzzEntry(f *testing.F) {
	var out strings.Builder
	t := &testing.T{}
	for _, lines := range []string{"put raw b 1", "delete raw b\nput raw c ", "range raw b x", "floor 300", "put raw b 12\nunchanged raw b 1;floor 1", "put raw b 1;put lock c 2\nput raw d 3"} {
		data, _ := encodeLines(t, &out, 3, lines)
		f.Add(data)
		f.Add(data[:len(data)-1])
	}
	admin, _ := EncodeAdmin(region.Epoch{ConfVer: 1, Version: 3}, &raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_CompactLog})
	f.Add(admin)
	f.Add([]byte{1, 2, 0xff})
	f.Add([]byte{1, 1, 1, 1, 3, 3, 0x54, 7}) // a floor with a family
	f.Add([]byte{1, 1, 0xff, 0xff, 0xff, 0xff, 0x0f, 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		r := &metapb.Region{Id: 10, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 3}}
		_, state := InitialState(r, 5, 5)
		a := NewApplier(r, state)
		round := NewRound(memdb.New(memdb.Options{}), func(Result) {})
		err := round.Apply(a, &Entries{Region: 10, Entries: []*eraftpb.Entry{{Index: 6, Term: 6, Data: data}}})
		if err == nil {
			require.EqualValues(t, 6, a.Index())
		} else {
			require.EqualValues(t, 5, a.Index())
		}
	})
}

func TestEveryTruncationIsRefused(t *testing.T) {
	var out strings.Builder
	data, _ := encodeLines(t, &out, 3, "put raw key value ; delete lock k\nput raw a z\nunchanged raw a z\nfloor 300")
	for n := 1; n < len(data); n++ {
		r := &metapb.Region{Id: 10, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 3}}
		_, state := InitialState(r, 5, 5)
		round := NewRound(memdb.New(memdb.Options{}), func(Result) {})
		err := round.Apply(NewApplier(r, state), &Entries{Region: 10, Entries: []*eraftpb.Entry{{Index: 6, Term: 6, Data: data[:n]}}})
		require.ErrorAs(t, err, new(*BadEntry), "%d bytes", n)
	}
}

// countedReply counts its answers.
type countedReply struct{ answers *int }

func (r countedReply) Answer(error) { *r.answers++ }

func TestEverybodyIsAnsweredOnceWhenARoundFails(t *testing.T) {
	var out strings.Builder
	good, _ := encodeLines(t, &out, 3, "put raw c 1\nput raw d 1")
	half := append([]byte(nil), good...)
	half = append(half[:len(half)-1], 0xff) // the value of the second command is another; still fine
	bad := good[:len(good)-3]
	r := &metapb.Region{Id: 10, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 3}}
	_, state := InitialState(r, 5, 5)
	round := NewRound(memdb.New(memdb.Options{}), func(Result) {})
	answers := make([]int, 8)
	task := &Entries{Region: 10}
	for i, data := range [][]byte{good, half, bad, good} {
		index := uint64(6 + i)
		task.Entries = append(task.Entries, &eraftpb.Entry{Index: index, Term: 6, Data: data})
		task.Waiters = append(task.Waiters, Waiter{index, []Reply{countedReply{&answers[2*i]}, countedReply{&answers[2*i+1]}}})
	}
	require.Error(t, round.Apply(NewApplier(r, state), task))
	round.Abort(nil)
	require.Equal(t, []int{1, 1, 1, 1, 1, 1, 1, 1}, answers)
}

func TestAnEntryOutOfOrderIsOurMistake(t *testing.T) {
	r := &metapb.Region{Id: 10, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 3}}
	_, state := InitialState(r, 5, 5)
	for _, e := range []*eraftpb.Entry{{Index: 7, Term: 6}, {Index: 5, Term: 5}, {Index: 6, Term: 4}} {
		require.Panics(t, func() {
			_ = NewRound(memdb.New(memdb.Options{}), func(Result) {}).Apply(NewApplier(r, state), &Entries{Entries: []*eraftpb.Entry{e}})
		})
	}
}

// A commit puts and deletes a lock; the region has not grown by it.
func TestLocksDoNotCountAsWritten(t *testing.T) {
	r := &metapb.Region{Id: 10, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 3}}
	_, state := InitialState(r, 5, 5)
	var result Result
	round := NewRound(memdb.New(memdb.Options{}), func(r Result) { result = r })
	var out strings.Builder
	data, _ := encodeLines(t, &out, 3, "put raw k 1\nput lock k 1\ndelete lock k\ndelete raw k")
	require.NoError(t, round.Apply(NewApplier(r, state), &Entries{Entries: []*eraftpb.Entry{{Index: 6, Term: 6, Data: data}}}))
	require.NoError(t, round.Write())
	require.Equal(t, Written{Bytes: 3, Keys: 1, Deletes: 1}, result.Written)
}
