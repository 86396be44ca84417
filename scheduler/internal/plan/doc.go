// Package plan decides what a change of the topology will do, and in which order its moves begin.
//
//	Stage ─► staged changes ─► Preview ─► fingerprint ─► commit ─► Moves ─► Queue ─► operators
//
// Preview and Moves apply the changes to a draft of the cluster, and run the checker and the
// schedulers on it until they are content. The difference between a region's first and last place is
// its Move. So a replica moves once, however many steps the checker and the schedulers took.
//
// Moves are not stored. A Record holds the changes and what was promised, and each leader computes
// the remaining moves from the cluster as it is. It does so again when a store fails or returns.
//
// Invariants:
//   - A move begins only if its region still has the voters for which it was computed. So every
//     operator of a plan is one whose steps were rated for fault tolerance.
//   - Moves returns no moves that would break the fault tolerance that the preview stated.
//   - Balancing does not pass on a replica that was created after the commit.
//
// The package reads no clock and writes nothing. Package planner stores the record, and runs the
// plan.
package plan
