package sim

import (
	"fmt"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

func describeRegion(r *metapb.Region) string {
	if r == nil {
		return "no descriptor"
	}
	var peers []string
	for _, p := range r.Peers {
		text := fmt.Sprint(p.GetId())
		if p.GetRole() != metapb.PeerRole_Voter {
			text += ":" + p.Role.String()
		}
		peers = append(peers, text)
	}
	epoch := region.EpochOf(r)
	return fmt.Sprintf("region %d [%q, %q) Version=%d ConfVer=%d Peers=%v", r.Id, r.StartKey, r.EndKey, epoch.Version, epoch.ConfVer, peers)
}

func describeReplica(r machine.Replica) string {
	switch {
	case r.PeerID == 0:
		return fmt.Sprint("no peer of region ", r.RegionID)
	case r.Tombstone:
		return fmt.Sprintf("the tombstone of peer %d of region %d", r.PeerID, r.RegionID)
	case r.Region == nil && r.Applied.Index == 0:
		return fmt.Sprintf("the uninitialized peer %d of region %d", r.PeerID, r.RegionID)
	}
	return fmt.Sprintf("peer %d of region %d at entry %d of term %d", r.PeerID, r.RegionID, r.Applied.Index, r.Applied.Term)
}

func describeOps(ops []engine.Op) (parts []string) {
	for _, op := range ops {
		if op.Delete {
			parts = append(parts, fmt.Sprintf("delete %s", op.Key))
		} else {
			parts = append(parts, fmt.Sprintf("%s=%.12s", op.Key, op.Value))
		}
	}
	return parts
}

func describeBatch(b machine.Batch) string {
	var parts []string
	if b.Clear != nil {
		parts = append(parts, fmt.Sprintf("clear [%q, %q)", b.Clear.StartKey, b.Clear.EndKey))
	}
	parts = append(parts, describeOps(b.Ops)...)
	for _, r := range b.Replicas {
		parts = append(parts, describeReplica(r))
	}
	return strings.Join(parts, ", ")
}

func describeLog(l machine.Log) string {
	entries := fmt.Sprintf("entries %d to %d", l.Base.Index+1, l.LastIndex())
	if len(l.Entries) == 0 {
		entries = fmt.Sprint("no entries after ", l.Base.Index)
	}
	if l.Snapshot != nil {
		entries = "a snapshot, " + entries
	}
	return fmt.Sprintf("%s, term %d, vote %d, commit %d", entries, l.HardState.Term, l.HardState.Vote, l.HardState.Commit)
}

func describeCommand(c machine.Command) string {
	parts := describeOps(c.Write)
	switch {
	case c.ID == 0:
		return "no command"
	case c.Read:
		parts = []string{"read"}
	case c.Split != nil:
		parts = []string{fmt.Sprintf("split off region %d at %q", c.Split.Region, c.Split.Key)}
	case c.Transfer != nil:
		parts = []string{fmt.Sprint("transfer to ", c.Transfer.Id)}
	case c.Change != nil && len(c.Change.Steps) == 0:
		parts = []string{"leave the joint configuration"}
	case c.Change != nil:
		for _, step := range c.Change.Steps {
			parts = append(parts, fmt.Sprint(step.ChangeType, " ", step.Peer.Id))
		}
	}
	if c.Term != 0 {
		parts = append(parts, fmt.Sprint("only in term ", c.Term))
	}
	return fmt.Sprintf("command %d {%s; Version=%d ConfVer=%d}", c.ID, strings.Join(parts, ", "), c.Epoch.Version, c.Epoch.ConfVer)
}

func describeAnswer(err error) string {
	if err == nil {
		return "success"
	}
	return fmt.Sprintf("the error %q", err)
}

// describe returns a line for each replica.
func (c *Cluster) describe() string {
	var b strings.Builder
	for _, s := range c.Stores {
		for _, r := range s.View().Replicas() {
			fmt.Fprintf(&b, "\n  %v: %s", s, describeReplica(r))
			if s.node(r.RegionID) != nil {
				fmt.Fprintf(&b, ", %v; its log has %s", s.Status(r.RegionID).Role, describeLog(s.logs[r.PeerID]))
			}
		}
	}
	return b.String()
}
