package cluster

import (
	"bytes"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"
)

// maxSplits limits how many regions one split may make.
const maxSplits = 10_000

// CheckSplit returns an error if a region may not get ids for a split. It accepts a region
// that is newer than the model, because its report may still be in transit.
func (c *Cluster) CheckSplit(r *metapb.Region, count uint32) error {
	if err := checkDescriptor(r); err != nil {
		return err
	}
	if count == 0 || count > maxSplits {
		return &BadRegion{Region: r.Id, Why: fmt.Sprintf("%d new regions requested, must be between 1 and %d", count, maxSplits)}
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	if !c.bootstrapped {
		return ErrNotBootstrapped
	}
	known := c.regions.get(r.Id)
	if known == nil {
		known = c.regions.at(r.StartKey)
	}
	if known == nil {
		return nil
	}
	own := known.ID() == r.Id
	if r.RegionEpoch.Version < known.version() || own && r.RegionEpoch.ConfVer < known.confVer() ||
		!own && r.RegionEpoch.Version == known.version() {
		return &StaleRegion{Region: r.Id, Why: fmt.Sprintf("epoch %d/%d is behind %d/%d of region %d",
			r.RegionEpoch.ConfVer, r.RegionEpoch.Version, known.confVer(), known.version(), known.ID())}
	}
	return nil
}

// ReportSplit records all parts of a split at once, so that look-ups find no gap between
// their first heartbeats. The parts must be in key order. Equal or newer records stay.
func (c *Cluster) ReportSplit(parts []*metapb.Region) error {
	if err := checkParts(parts); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.bootstrapped {
		return ErrNotBootstrapped
	}
	for _, m := range parts {
		if err := c.checkStores(m); err != nil {
			return err
		}
	}
	for _, r := range c.changedParts(parts) {
		// An error means that a newer report has arrived.
		_, _ = c.put(r)
	}
	return nil
}

// changedParts returns the parts that differ from the model. The part with the old id
// keeps its leader, and what that leader has reported of its peers. REQUIRES: c.mu.
func (c *Cluster) changedParts(parts []*metapb.Region) (changed []*Region) {
	for _, m := range parts {
		r := &Region{Meta: m, Seen: c.o.Env.Now()}
		if old := c.regions.get(m.Id); old != nil {
			if sameDescriptor(old.Meta, m) {
				continue
			}
			r.Leader, r.Term = peer(m, old.Leader), old.Term
			if samePeers(old.Meta, m) {
				r.PendingPeers, r.DownPeers, r.unconfirmed = old.PendingPeers, old.DownPeers, old.unconfirmed
			}
		}
		changed = append(changed, r)
	}
	return changed
}

// checkParts rejects parts that cannot result from one split.
func checkParts(parts []*metapb.Region) error {
	if len(parts) < 2 || len(parts) > maxSplits+1 {
		return &BadRegion{Why: fmt.Sprintf("a split into %d regions", len(parts))}
	}
	for i, m := range parts {
		if err := checkDescriptor(m); err != nil {
			return err
		}
		if i == 0 {
			continue
		}
		switch left := parts[i-1]; {
		case len(left.EndKey) == 0 || !bytes.Equal(left.EndKey, m.StartKey):
			return &BadRegion{Region: m.Id, Why: "does not begin where the part before it ends"}
		case left.RegionEpoch.Version != m.RegionEpoch.Version:
			return &BadRegion{Region: m.Id, Why: "has a different version from the part before it"}
		}
	}
	return nil
}
