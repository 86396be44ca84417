package testcluster

import "time"

// SetPatience changes how long a call may wait.
func (c *Cluster) SetPatience(d time.Duration) { c.patience = d }
