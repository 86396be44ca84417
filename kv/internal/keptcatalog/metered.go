package keptcatalog

import "github.com/pingcap/kvproto/pkg/metapb"

// Metered reports whether a region belongs to a keyspace that has a quota of bytes.
func (k *Keeper) Metered(r *metapb.Region) bool {
	x := k.Index()
	if x == nil {
		return false
	}
	p, _ := x.OfRegion(r.StartKey, r.EndKey)
	return p.Keyspace != nil && p.Keyspace.Quota.Bytes > 0
}
