// Package health assesses the cluster. From its stores and regions it computes a summary
// sentence, counts over all regions, and a list of the regions that need attention.
//
// No other package assesses health. The scheduler serves the Report over HTTP, and
// `flotilla status`, the metrics and /readyz?verbose show it. The package is pure: the
// same State gives the same Report, in the same order.
//
// A replica counts if its store is up, its leader hears from it, and it is neither damaged
// nor waiting for a snapshot. Learners do not count. The replicas of a leaving store count
// until they have moved. A store is down as soon as it fails the scheduler's probe.
//
// Stores report within seconds which other stores they cannot reach, also while regions hibernate. A
// replica that is cut off from its leader does not count. Any broken link makes the cluster
// unhealthy, even one between two followers, because those could not replace their leader.
//
// Elections and splits are reported in pieces. A new leader lists each follower as pending until
// it has answered, and one part of a split may report before the others. Neither is a problem
// unless it lasts for cluster.SettledWithin. What a leader has found out counts at once: a replica
// that fell behind, or that was behind before the election.
//
// A leader counts while its store sends heartbeats, a majority could elect it, and it has
// reported recently. The last condition is needed because stores that reach the scheduler
// may not reach each other.
//
// A newly elected scheduler knows stores and regions only from its database. Until they have
// reported or had time to, the Report has Starting set and does not count them as down.
package health
