// Package role decides how the requests of package internal/standby change a catalog. It is deterministic.
//
// A cluster goes through the roles in this order:
//
//	serving --Demote--> demoted --Reload, Begin--> standby --Promote--> promoting --Seal, Open--> serving
//
// Resume leads from demoted back to serving. Reload leads from promoting back to standby, and so does
// CallOff before Seal. Yield is like Demote, if another cluster has taken this one's place.
//
// A standby advances in steps. Begin records the next position, Mirror gives the cluster the keyspaces
// and grants of that position, the follower writes the keys, and Commit ends the step.
//
// # Invariants
//
//  1. No step is open when a cluster begins to serve, so applications see no torn transaction.
//  2. An open step keeps its position until Commit, whichever follower finishes the step. Only a load
//     can take its place, because a load repairs every key.
//  3. The position never goes back, so a delayed request of an earlier step changes nothing.
//  4. A demoted cluster keeps its keys until Reload, and so does a standby whose source has changed.
//  5. Only Mirror changes the keyspaces and grants of a standby.
//  6. The number of a cluster's promotion never falls, and exceeds that of the cluster that it has replaced.
package role
