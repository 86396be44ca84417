package rig

import (
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/tests/process"
)

// Port is a kind of port of a server.
type Port int

// The ports of stores, and then those of schedulers.
const (
	StorePort Port = iota
	StoreStatusPort
	SchedulerPort
	PeerPort // only a cluster with several schedulers opens it
	SchedulerStatusPort
)

// Ports lists every kind of port.
var Ports = []Port{StorePort, StoreStatusPort, SchedulerPort, PeerPort, SchedulerStatusPort}

// Addr returns the address of a port of store or scheduler i. The ports are those that
// [process.FreeOffset] checks, so no outgoing connection takes one while its server is stopped.
func (c *Cluster) Addr(port Port, i int) string {
	switch port {
	case StorePort:
		return process.Loopback(process.StorePort + c.portOffset + i)
	case StoreStatusPort:
		return process.Loopback(process.StatusPort + c.portOffset + i)
	default:
		const perScheduler = 3
		first := process.SchedulerPort + c.portOffset + perScheduler*i
		return process.Loopback(first + int(port-SchedulerPort))
	}
}

// Endpoints returns the addresses at which clients reach the schedulers.
func (c *Cluster) Endpoints() (all []string) {
	for i := range c.Schedulers {
		all = append(all, c.Addr(SchedulerPort, i))
	}
	return all
}

func url(files security.TLS, addr string) string {
	if files.Enabled() {
		return "https://" + addr
	}
	return "http://" + addr
}
