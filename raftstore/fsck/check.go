package fsck

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/security/redact"
	"github.com/flotillakv/flotilla/snap"
)

// Input is a store's disk.
type Input struct {
	Store  uint64
	Log    *logstore.Inspection // nil: it cannot be read
	Engine engine.Engine        // open for reading; nil: it cannot be read

	Received []snap.Key // files of snapshots that have arrived

	Detail uint64 // the region whose last entries to list; 0: none
	Tail   int    // the number of entries to list
}

// checker is one run of Check.
type checker struct {
	Input
	report  *Report
	engine  map[uint64]*state
	regions []*found // ascending ids
}

// state holds the engine's records of a region.
type state struct {
	local   *raft_serverpb.RegionLocalState
	applied *apply.State
}

// found is a region that the log or the engine knows.
type found struct {
	Region
	covers *metapb.Region // the range in which it may have rows; nil: none
}

// Check adds its findings to r. It continues after damage, and turns a panic into a finding.
func Check(in Input, r *Report) {
	c := &checker{Input: in, report: r, engine: map[uint64]*state{}}
	c.guard("raft log", c.checkLog)
	c.guard("engine", c.checkTables)
	c.guard("engine", c.readStates)
	c.guard("regions", c.checkRegions)
	c.guard("regions", c.checkOverlaps)
	c.guard("engine", c.checkRows)
	c.guard("raft log", c.readTail)
	for _, f := range c.regions {
		r.Regions = append(r.Regions, f.Region)
	}
}

// guard turns a panic, which a damaged file can cause in its reader, into a finding.
func (c *checker) guard(where string, do func()) {
	defer func() {
		if p := recover(); p != nil {
			c.report.Damaged(Finding{Where: where, What: fmt.Sprintf("reading aborted: %v", p), Do: doKeep})
		}
	}()
	do()
}

func (c *checker) checkLog() {
	if c.Log == nil {
		return
	}
	c.report.Segments = c.Log.Segments
	if err := c.Log.Refusal; err != nil {
		do := doKeep
		var newer *logstore.Newer
		if errors.As(err, &newer) {
			do = "use the newer release"
		}
		c.report.Damaged(Finding{Where: "raft log", What: strings.TrimPrefix(err.Error(), "raft log "), Do: do})
	}
	for _, s := range c.Log.Segments {
		where := "raft log " + s.File
		if s.Unreadable != "" {
			c.report.Damaged(Finding{Where: where, What: s.Unreadable, Do: doKeep})
		}
		for _, g := range s.Damaged {
			c.report.Damaged(Finding{Where: where, What: fmt.Sprintf("the bytes from %d to %d are damaged; intact groups follow", g.From, g.To), Do: doKeep})
		}
		if s.Torn {
			c.report.Note(Finding{Where: where, What: fmt.Sprintf("a torn tail at offset %d: an interrupted write that was never acknowledged; the next start truncates it", s.End)})
		}
	}
}

// logIsWhole reports whether the log is intact, so that it can be compared with the engine.
func (c *checker) logIsWhole() bool { return c.Log != nil && c.Log.Refusal == nil }

// verifier is an engine whose tables carry checksums that reads do not verify.
type verifier interface{ VerifyTables() error }

func (c *checker) checkTables() {
	if v, ok := c.Engine.(verifier); ok {
		if err := v.VerifyTables(); err != nil {
			c.report.Damaged(Finding{Where: "engine", What: err.Error(), Do: doKeep})
		}
	}
	if c.Engine != nil {
		c.report.LastSeq = c.Engine.LastSeq()
	}
}

// readStates reads the engine's own records.
func (c *checker) readStates() {
	if c.Engine == nil {
		return
	}
	view := c.Engine.Snapshot()
	defer view.Close()
	progress, err := apply.ReadProgress(view)
	if err != nil {
		c.report.Damaged(Finding{Where: "engine, family local", What: err.Error(), Do: doKeep})
	}
	it := view.Iterator(engine.Local, engine.IterOptions{})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		id, kind, known := keys.ParseRegion(it.Key())
		value, err := it.Value()
		if err == nil && known {
			err = c.readState(id, kind, value, progress)
		}
		if err != nil {
			c.report.Damaged(Finding{Region: id, Where: "engine, family local", What: err.Error(), Do: doKeep})
		}
	}
	if err := it.Err(); err != nil {
		c.report.Damaged(Finding{Where: "engine, family local", What: "not all of it can be read: " + err.Error(), Do: doKeep})
	}
}

func (c *checker) readState(id uint64, kind keys.Kind, value []byte, progress apply.Progress) (err error) {
	s := c.engine[id]
	if s == nil {
		s = &state{}
		c.engine[id] = s
	}
	switch kind {
	case keys.RegionState:
		s.local, err = apply.DecodeRegionState(value)
	case keys.ApplyState:
		if s.applied, err = apply.DecodeApplyState(value); err == nil {
			progress.Advance(id, s.applied)
		}
	}
	return err
}

// checkRegions describes every region and runs the checks of a store's start.
func (c *checker) checkRegions() {
	ids := map[uint64]bool{}
	for id := range c.engine {
		ids[id] = true
	}
	if c.Log != nil {
		for _, id := range c.Log.Log.Regions() {
			ids[id] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		f := &found{Region: Region{ID: id, State: unknown}}
		c.regions = append(c.regions, f)
		c.guard(fmt.Sprintf("region %d", id), func() { c.describe(f) })
	}
	if c.Engine == nil || !c.logIsWhole() || c.Store == 0 {
		return
	}
	disk := recovery.Disk{StoreID: c.Store, Engine: c.Engine, Log: c.Log.Log}
	for _, err := range disk.Examine() {
		var corrupt *recovery.Corrupt
		f := Finding{Where: "log and engine", What: err.Error(), Do: doKeep}
		if errors.As(err, &corrupt) {
			f.Region, f.Where, f.What = corrupt.Region, fmt.Sprintf("region %d", corrupt.Region), corrupt.What
		}
		c.report.Damaged(f)
	}
}

// describe fills in f from the log and the engine.
func (c *checker) describe(f *found) {
	if s := c.engine[f.ID]; s != nil {
		c.describeState(f, s)
	}
	if c.Log == nil {
		return
	}
	if log, ok := c.Log.Log.Region(f.ID); ok {
		c.describeLog(f, log)
	}
}

func (c *checker) describeState(f *found, s *state) {
	if s.applied != nil {
		f.Applied, f.AppliedTerm = s.applied.AppliedIndex, s.applied.CommitTerm
	}
	if s.local == nil {
		return
	}
	where := fmt.Sprintf("region %d", f.ID)
	switch s.local.State {
	case raft_serverpb.PeerState_Normal:
		f.State = normal
	case raft_serverpb.PeerState_Merging:
		f.State = merging
		c.report.Note(Finding{Region: f.ID, Where: where, What: fmt.Sprintf("it is being merged into region %d and serves no requests until the merge ends", s.local.MergeState.GetTarget().GetId())})
	case raft_serverpb.PeerState_Tombstone:
		f.State = gone
		if s.applied != nil {
			c.report.Note(Finding{Region: f.ID, Where: where, What: "it was removed from this store, and some of its rows are still here; the next start removes them"})
		}
	case raft_serverpb.PeerState_Applying, raft_serverpb.PeerState_Unavailable: // never written here: Examine refuses them
	}
	f.setShape(s.local.Region)
	if f.State != gone || s.applied != nil {
		f.covers = s.local.Region
	}
}

func (f *found) setShape(r *metapb.Region) {
	f.Start, f.End = bound(r.StartKey, "-∞"), bound(r.EndKey, "+∞")
	f.Epoch, f.Peers = region.EpochOf(r), nil
	for _, p := range r.Peers {
		f.Peers = append(f.Peers, Peer{ID: p.Id, Store: p.StoreId, Role: p.Role.String()})
	}
}

// bound formats a region's boundary key. It returns end for an empty key.
func bound(key []byte, end string) string {
	if len(key) == 0 {
		return end
	}
	return fmt.Sprint(redact.Key(key))
}

func (c *checker) describeLog(f *found, log *logstore.Region) {
	hard := log.HardState()
	f.HasLog, f.First, f.Last, f.LogBytes = true, log.FirstIndex(), log.LastIndex(), log.Bytes()
	f.Term, f.Vote, f.Commit = hard.Term, hard.Vote, hard.Commit
	f.LastTerm, _ = log.Term(f.Last) // 0 in a log that was read in part
	if f.State == unknown {
		f.State = waiting
		if initial := recovery.InitialRegion(log); initial != nil {
			f.State = logged
			f.setShape(initial)
		}
	}
	for _, mark := range []byte{peer.QuarantineMark, peer.DamageMark} {
		why := log.State(mark)
		if why == nil {
			continue
		}
		f.Marks = append(f.Marks, "out of service") // a released value of the JSON report
		do := "the scheduler replaces it once the store runs; flotilla region move-peer does so at once"
		if log.State(peer.KeepMark) != nil {
			do = "it may hold the only copy of committed writes, and stays until you discard it: see docs/repair/lost-store.md#a-replica-is-kept"
		}
		c.report.Damaged(Finding{Region: f.ID, Where: fmt.Sprintf("region %d", f.ID), What: "this replica is quarantined: " + string(why),
			Do: do})
	}
	if log.State(peer.OriginMark) != nil {
		f.Marks = append(f.Marks, "origin")
	}
	if mark := log.State(peer.IntentMark); mark != nil {
		f.Marks = append(f.Marks, "install")
		c.describeIntent(f, mark)
	}
}

// describeIntent checks a region whose log records the install of a snapshot.
func (c *checker) describeIntent(f *found, mark []byte) {
	where := fmt.Sprintf("region %d", f.ID)
	_, intent, err := apply.DecodeIntent(mark)
	if err != nil {
		c.report.Damaged(Finding{Region: f.ID, Where: where, What: err.Error(), Do: doKeep})
		return
	}
	if f.Applied >= intent.Manifest.Index && f.State != gone {
		return
	}
	f.State, f.covers = installing, union(f.covers, intent.Region)
	f.setShape(intent.Region)
	if !slices.Contains(c.Received, intent.Manifest.Key) {
		c.report.Damaged(Finding{Region: f.ID, Where: where, What: "a snapshot was being installed, and its file is gone: this replica will be quarantined", Do: doReplace})
		return
	}
	c.report.Note(Finding{Region: f.ID, Where: where, What: fmt.Sprintf("a snapshot at index %d was being installed; the next start installs it again", intent.Manifest.Index)})
}

// union returns a range that covers both regions, which overlap or touch. a may be nil.
func union(a, b *metapb.Region) *metapb.Region {
	if a == nil {
		return b
	}
	u := &metapb.Region{Id: b.Id, StartKey: a.StartKey, EndKey: a.EndKey}
	if bytes.Compare(b.StartKey, u.StartKey) < 0 {
		u.StartKey = b.StartKey
	}
	if len(b.EndKey) == 0 || len(u.EndKey) > 0 && bytes.Compare(b.EndKey, u.EndKey) > 0 {
		u.EndKey = b.EndKey
	}
	return u
}

// checkOverlaps finds keys that two regions claim.
func (c *checker) checkOverlaps() {
	var last *found
	for _, f := range c.byStart() {
		if f.State == gone {
			continue
		}
		if last != nil && region.Overlap(last.covers, f.covers) {
			c.report.Damaged(Finding{Region: f.ID, Where: fmt.Sprintf("region %d", f.ID),
				What: fmt.Sprintf("it overlaps region %d", last.ID), Do: doKeep})
		}
		last = f
	}
}

// byStart returns the regions that have keys here, sorted by start key.
func (c *checker) byStart() []*found {
	var list []*found
	for _, f := range c.regions {
		if f.covers != nil {
			list = append(list, f)
		}
	}
	slices.SortStableFunc(list, func(a, b *found) int { return bytes.Compare(a.covers.StartKey, b.covers.StartKey) })
	return list
}

// readTail lists the last entries of the region Input.Detail.
func (c *checker) readTail() {
	if c.Log == nil || c.Detail == 0 || c.Tail <= 0 {
		return
	}
	i, ok := slices.BinarySearchFunc(c.regions, c.Detail, func(f *found, id uint64) int { return int(int64(f.ID) - int64(id)) })
	if !ok || !c.regions[i].HasLog {
		return
	}
	f := c.regions[i]
	log, _ := c.Log.Log.Region(f.ID)
	from := f.First
	if n := uint64(c.Tail); f.Last >= f.First+n {
		from = f.Last - n + 1
	}
	for at := from; at <= f.Last; {
		entries, err := log.Entries(at, f.Last+1, 1<<20)
		if err != nil {
			c.report.Damaged(Finding{Region: f.ID, Where: fmt.Sprintf("region %d, log", f.ID), What: err.Error(), Do: doKeep})
			return
		}
		for _, e := range entries {
			f.Tail = append(f.Tail, Entry{Index: e.Index, Term: e.Term, Kind: apply.Describe(e), Bytes: len(e.Data) + len(e.Context)})
		}
		at += uint64(len(entries))
	}
}
