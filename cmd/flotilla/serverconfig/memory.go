package serverconfig

import (
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
)

const (
	mib = 1 << 20

	// schedulerMemory is set aside for the scheduler, which derives no sizes from a limit.
	schedulerMemory = 256 * mib
)

// claims returns the memory that the scheduler and the roles with a limit of their own take, and the
// limits of the other roles that run.
func (c *Config) claims() (taken quantity.Size, unset []*quantity.Size) {
	if c.Runs(clusterconfig.Scheduler) {
		taken = schedulerMemory
	}

	add := func(role string, limit *quantity.Size) {
		switch {
		case !c.Runs(role):
		case *limit == 0:
			unset = append(unset, limit)
		default:
			taken += *limit
		}
	}
	add(clusterconfig.Store, &c.Store.Storage.MemoryLimit)
	add(clusterconfig.Gateway, &c.Gateway.Gateway.MemoryLimit)
	return taken, unset
}

// divideMemory fills in the limits that are not set, as the comment of MemoryLimit describes.
func (c *Config) divideMemory() {
	taken, unset := c.claims()
	if c.MemoryLimit == 0 {
		c.MemoryLimit = taken + quantity.Size(len(unset))*node.DefaultMemoryLimit(&c.Store, 1)
	}
	for _, limit := range unset {
		*limit = (c.MemoryLimit - taken) / quantity.Size(len(unset)) / mib * mib
	}
}

// checkMemory reports whether the limit leaves something for each role. The roles themselves check
// that their shares are enough.
func (c *Config) checkMemory(bad *complaint.List) bool {
	taken, unset := c.claims()
	fits := c.MemoryLimit == 0 || c.MemoryLimit >= taken+quantity.Size(len(unset))*mib
	bad.When(!fits, "memory-limit", "%v is too little, because the scheduler and the limits in the sections take %v: "+
		"raise it, or leave it out", c.MemoryLimit, taken)
	return fits
}
