package lab9

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// applySplit runs on the applier, for a Split whose epoch and key are right. r.Applied already
// names its entry. Two records replace r, at once and durably, and no row moves:
//
//   - The new region has the keys below split.Key, and is applied up to machine.Origin. Its peers
//     have the new ids, and the stores and roles of r's peers.
//   - r keeps its ids, and the other keys.
//
// Both descriptors have the old ConfVer, and a Version that is one higher.
//
// From step 9d.6, messages may have outrun the split, so that the engine already has a record of the
// new region. The split brings back no peer that has been removed, and leaves no row without an
// initialized replica.
//
//lab:gap 9d.1
func (s *Store) applySplit(r machine.Replica, split *machine.Split) result {
	right := machine.Clone(r.Region)
	right.RegionEpoch.Version++
	left := machine.Clone(right)
	left.Id, left.EndKey, right.StartKey = split.Region, split.Key, split.Key
	for i, p := range left.Peers {
		p.Id = split.Peers[i]
	}
	r.Region = right
	created := machine.Replica{RegionID: left.Id, PeerID: region.PeerOn(left, s.StoreID).Id, Region: left, Applied: machine.Origin}
	if known := s.Engine.View().Replica(left.Id); known.Tombstone || known.PeerID > created.PeerID {
		s.writeDurably(machine.Batch{Clear: left, Replicas: []machine.Replica{r}})
		return result{replica: r}
	}
	s.writeDurably(machine.Batch{Replicas: []machine.Replica{r, created}})
	return result{replica: r, created: &created}
}

// beginLog is called before the first start of a replica that a split has created. Afterwards its
// log begins after machine.Origin, its commit index is Origin's index, and its term is at least
// Origin's term.
//
// From step 9d.6, the same peer may have run uninitialized before. What it has promised then holds.
//
//lab:gap 9d.1
func (s *Store) beginLog(peerID uint64) {
	hard := s.Logs.Read(peerID).HardState
	hard.Term, hard.Commit = max(hard.Term, machine.Origin.Term), machine.Origin.Index
	s.Logs.Write(peerID, machine.LogWrite{Begin: true, HardState: &hard})
}

// checkKeys returns a *region.KeyNotInRegion if a command writes a key outside r, or would split r
// at a key that is outside it or leaves one part without a range.
//
//lab:gap 9d.2 placeholder return nil
func checkKeys(r *metapb.Region, c machine.Command) error {
	for _, op := range c.Write {
		if !region.Contains(r, op.Key) {
			return &region.KeyNotInRegion{Key: op.Key, Region: r}
		}
	}
	if c.Split != nil && (!region.Contains(r, c.Split.Key) || bytes.Equal(c.Split.Key, r.StartKey)) {
		return &region.KeyNotInRegion{Key: c.Split.Key, Region: r}
	}
	return nil
}

// checkSplit runs on the split worker, for a region that this store has led a while ago. If its keys
// and values have more than Config.SplitBytes, it asks the scheduler for a split. Each part must get
// a row, and the parts' sizes may differ by at most twice the bytes that any one key has in its rows.
//
//lab:gap 9d.4
func (s *Store) checkSplit(regionID uint64) {
	view := s.Engine.View()
	r := view.Replica(regionID).Region
	if r == nil {
		return
	}
	total := 0
	for row := range view.Rows(r) {
		total += len(row.Key) + len(row.Value)
	}
	if total <= s.Config.SplitBytes {
		return
	}
	var key, previous []byte
	below := 0
	for row := range view.Rows(r) {
		if below > 0 && !bytes.Equal(row.Key, previous) {
			if key = row.Key; below >= total/2 {
				break
			}
		}
		below, previous = below+len(row.Key)+len(row.Value), row.Key
	}
	if key != nil {
		s.Scheduler.AskSplit(r, key)
	}
}

// rangeIsFree reports whether a snapshot with descriptor r may be accepted: no other region of this
// store owns a key of its range. A replica owns the range of its descriptor. It also owns that of a
// snapshot which is in its log and not installed yet.
//
//lab:gap 9d.5 placeholder return true
func (s *Store) rangeIsFree(r *metapb.Region) bool {
	for _, other := range s.Engine.View().Replicas() {
		owned := other.Region // ranges only shrink, so this includes that of a later snapshot
		if pending := s.Logs.Read(other.PeerID).Snapshot; owned == nil && pending != nil {
			owned = machine.DataOf(pending).Region
		}
		if other.RegionID != r.Id && owned != nil && region.Overlap(owned, r) {
			return false
		}
	}
	return true
}
