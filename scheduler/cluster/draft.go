package cluster

// Draft is a copy of a View in which changes can be tried out. It shares the regions that it has not
// replaced, so making one costs the same in any cluster. It is not safe for concurrent use.
type Draft struct{ View }

// NewDraft returns a draft that begins as a view.
func NewDraft(v *View) *Draft {
	// Cloning a B-tree writes to its header, and other goroutines may have the same view.
	byID, byKey, replicas, tallies := *v.regions.byID, *v.regions.byKey, *v.regions.byStore.replicas, *v.regions.byStore.tallies
	d := &Draft{*v}
	d.regions = &regionTree{byID: byID.Clone(), byKey: byKey.Clone(), byStore: storeIndex{replicas.Clone(), tallies.Clone()}, total: v.regions.total}
	return d
}

// Put replaces a region by a later state of it.
func (d *Draft) Put(r *Region) error {
	_, err := d.regions.put(r)
	return err
}
