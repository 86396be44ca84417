package apply

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/keys"
)

// Heirs are the new regions that get the rows of a replica in a recovery from a lost majority.
// raftstore/peer/dissolve.go has the steps.
type Heirs struct {
	Regions []*metapb.Region // in key order, within the replica's range

	// Floor and ResetTime are those of the new regions. Dissolve raises them to the replica's.
	Floor, ResetTime uint64
}

// Stage adds the initial states of the heirs to batch.
func (h *Heirs) Stage(batch *engine.Batch) error {
	for _, r := range h.Regions {
		local, applied := InitialState(r, keys.InitialIndex, keys.InitialTerm)
		applied.Floor, applied.ResetTime = h.Floor, h.ResetTime
		if err := StageStates(batch, local, applied); err != nil {
			return err
		}
	}
	return nil
}

// Dissolve deletes the rows of a replica that no heir gets. It then writes the replica's tombstone
// and the states of the heirs in one batch, so that a crash leaves the other rows with one of the two.
func (r *Round) Dissolve(a *Applier, self *metapb.Peer, h *Heirs) (sequence uint64, err error) {
	if err := r.Checkpoint(); err != nil { // a later checkpoint would write the apply state again
		return 0, err
	}
	if err := r.clearBeside(a.region, h.Regions); err != nil {
		return 0, err
	}

	end, err := EncodeRegionState(Tombstone(a.region, self))
	if err != nil {
		return 0, errors.Wrapf(err, "region %d: encode its tombstone", a.region.Id)
	}
	r.batch.Put(engine.Local, keys.RegionStateKey(a.region.Id), end)
	r.batch.Delete(engine.Local, keys.ApplyStateKey(a.region.Id))

	h.Floor, h.ResetTime = max(h.Floor, a.floor), max(h.ResetTime, a.reset)
	if err := h.Stage(&r.batch); err != nil {
		return 0, err
	}
	return r.flush()
}

// clearBeside deletes the rows of a region that are in none of its parts.
func (r *Round) clearBeside(of *metapb.Region, parts []*metapb.Region) error {
	var others []*metapb.Region
	from := of.StartKey
	for _, part := range parts {
		if bytes.Compare(from, part.StartKey) < 0 {
			others = append(others, &metapb.Region{Id: of.Id, StartKey: from, EndKey: part.StartKey})
		}
		from = part.EndKey
	}
	if !bytes.Equal(from, of.EndKey) {
		others = append(others, &metapb.Region{Id: of.Id, StartKey: from, EndKey: of.EndKey})
	}

	for len(others) > 0 {
		done, err := r.clearRows(others[0])
		if err != nil {
			return err
		}
		if done {
			others = others[1:]
		}
	}
	return nil
}
