package node

import (
	"cmp"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// clusterClock returns the clock by which values expire. It replaces this host's date by the cluster's
// time while the two disagree.
func (n *Node) clusterClock() env.Env {
	return n.client.Clock().Env(cmp.Or(n.host.Clock, env.Real()))
}

// deadlineClock tells the time from which new deadlines count.
type deadlineClock struct{ node *Node }

func (c deadlineClock) Now() time.Time {
	return c.node.client.Clock().DeadlineBase(cmp.Or(c.node.host.Clock, env.Real()).Now())
}
