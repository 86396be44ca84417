package testcluster

import (
	"time"

	"github.com/flotillakv/flotilla/raftstore"
)

// SetPatience changes how long a call may wait.
func (c *Cluster) SetPatience(d time.Duration) { c.patience = d }

// Status returns the state of the store with an index.
func (c *Cluster) Status(i int) raftstore.Status { return c.cluster.Store(i).Store().Status() }
