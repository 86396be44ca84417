// Package placement decides which stores may hold a replica or lead.
//
// A Forecast is a view of the cluster with the effect of the running operators. Fit and FitToLead
// return the reason that a store cannot take a replica or a leadership, worded for users.
// Isolation rates how well stores are spread over their labels. Best picks the store for a new
// replica: by isolation, then by free space, then by bytes.
//
// replication.isolation-level is a filter, Isolated. replication.leader-zones gives each store a
// LeaderRank, which every choice of a leader compares first, and a ZoneGain for new replicas.
//
// Probation remembers the failures of stores. All others are pure functions of their arguments.
package placement
