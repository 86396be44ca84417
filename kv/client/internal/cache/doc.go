// Package cache holds the regions that a client has needed, each with its leader.
//
// Knowledge comes from three sources: look-ups at the scheduler, region errors of stores, and the
// scheduler's watch of the topology. Epochs say which of two descriptors is newer. Nothing says that
// of two leaders, so watch.go has rules for them.
package cache
