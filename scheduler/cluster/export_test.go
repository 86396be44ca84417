package cluster

// SetNewestLevel makes c behave as the model of a release with that feature level.
func (c *Cluster) SetNewestLevel(level uint64) { c.newest = level }
