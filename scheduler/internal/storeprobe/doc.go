// Package storeprobe notices within seconds that a store has stopped answering, which its missing
// heartbeats show only much later.
//
// The leader calls each store's health check twice a second, and records the result in the model. A
// store that the scheduler has never reached does not count as silent, because a firewall may be the
// cause. The package starts no repair: that still depends on heartbeats alone.
package storeprobe
