package sim

import (
	"fmt"
	"strings"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// These functions make commands with a region's newest epoch.

func commandFor(r *metapb.Region) machine.Command {
	return machine.Command{Region: r.Id, Epoch: region.EpochOf(r)}
}

// Read returns a read of a region.
func (c *Cluster) Read(id uint64) machine.Command {
	command := commandFor(c.Region(id))
	command.Read = true
	return command
}

// Write returns a write of new values to some keys. It deletes a key that is given as "-key".
func (c *Cluster) Write(id uint64, keys ...string) machine.Command {
	command := commandFor(c.Region(id))
	for _, key := range keys {
		op := engine.Op{CF: engine.Raw}
		if key, op.Delete = strings.CutPrefix(key, "-"); !op.Delete {
			op.Value = fmt.Append(nil, len(c.requests)+1)
		}
		op.Key = []byte(key)
		command.Write = append(command.Write, op)
	}
	return command
}

// Change returns a change of one peer.
func (c *Cluster) Change(id uint64, kind eraftpb.ConfChangeType, p *metapb.Peer) machine.Command {
	command := commandFor(c.Region(id))
	command.Change = &machine.Change{Steps: []*pdpb.ChangePeer{{ChangeType: kind, Peer: p}}}
	return command
}

// The kinds of change.
const (
	ToVoter   = eraftpb.ConfChangeType_AddNode
	ToLearner = eraftpb.ConfChangeType_AddLearnerNode
	Remove    = eraftpb.ConfChangeType_RemoveNode
)

// Transfer returns a transfer of leadership.
func (c *Cluster) Transfer(id uint64, to *metapb.Peer) machine.Command {
	command := commandFor(c.Region(id))
	command.Transfer = to
	return command
}

// Split returns a split with new ids.
func (c *Cluster) Split(id uint64, key string) machine.Command { return c.split(c.Region(id), key) }

func (c *Cluster) split(r *metapb.Region, key string) machine.Command {
	var stores []*Store
	for _, p := range r.Peers {
		stores = append(stores, c.store(p))
	}
	c.regionID++
	command := commandFor(r)
	command.Split = &machine.Split{Key: []byte(key), Region: c.regionID, Peers: idsOf(c.NewPeers(stores...))}
	return command
}

func idsOf(peers []*metapb.Peer) (ids []uint64) {
	for _, p := range peers {
		ids = append(ids, p.GetId())
	}
	return ids
}
