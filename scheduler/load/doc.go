// Package load measures the traffic of regions and stores, from the heartbeats of stores.
//
// A Tracker keeps the rates of the busy regions, as their leaders' stores report them. Loads adds
// them up by store, at the places where the regions will be when the running operators have
// ended. A move therefore counts at once and exactly once, although the stores' own totals show it
// only one or two heartbeats later. The traffic of all other regions stays with the store that
// reported it.
package load
