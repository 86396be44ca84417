package gateway

import (
	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/quantity"
)

const (
	leastMemory = quantity.Size(256 << 20)
	usualMemory = 1 << 30

	leastConnections = 4096

	// memoryPerConnection is the part of Options.Memory that stands for 256 KiB of gateway.memory-limit.
	memoryPerConnection = 96 << 10
)

// defaultMemoryLimit returns the default of gateway.memory-limit for a machine or cgroup of so many
// bytes, or 0. A large machine usually runs a store too. A small cgroup is a container of the gateway.
func defaultMemoryLimit(machine int64) quantity.Size {
	if machine == 0 {
		return usualMemory
	}

	const mib = 1 << 20
	bytes := max(machine/4, min(usualMemory, machine/4*3))
	return max(quantity.Size(bytes/mib*mib), leastMemory)
}

// connectionLimit returns the number of connections that the applications share. The default stays
// within the descriptors, for whose sake idle connections would be closed whoever has them.
func connectionLimit(o Options) int {
	if o.MaxConnections > 0 {
		return o.MaxConnections
	}

	limit := max(int(o.Memory/memoryPerConnection), leastConnections)
	if descriptors := network.ConnectionLimit(); descriptors > 0 {
		return min(limit, core.ConnectionsWithin(descriptors))
	}
	return limit
}
